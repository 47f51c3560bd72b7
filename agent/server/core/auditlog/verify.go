package auditlog

import (
	"context"
	"fmt"
	"path/filepath"

	"cube/api"
	"cube/internal/lib/stall"
)

// Damage describes the first entry at which the files differ from the chain.
type Damage struct {
	Seq     uint64
	File    string
	Problem string
}

func (d *Damage) Error() string { return fmt.Sprintf("%s: entry %d %s", d.File, d.Seq, d.Problem) }

func (l Layout) damage(seq uint64, problem string) *Damage {
	return &Damage{Seq: seq, File: filepath.Base(l.path(l.fileOf(seq))), Problem: problem}
}

// Verify checks that the files contain an unbroken chain from the oldest retained entry up to the given sequence
// number. It returns a *Damage if they don't.
//
// trusted maps sequence numbers to hashes from another source and must include last. Without these hashes, anyone could
// edit an entry and recompute the hashes that follow. newest returns the current end of the chain, which may grow
// during verification.
func (l Layout) Verify(ctx context.Context, last uint64, trusted map[uint64]string, newest func() uint64) error {
	files, err := l.files()
	if err != nil {
		return err
	}
	if n := len(files); n > 0 && files[n-1] > l.fileOf(newest()) {
		return l.damage(files[n-1], "was not written by Cube")
	}
	previous := api.AuditHead{Seq: l.Oldest(last) - 1}
	for file := l.Oldest(last); file <= l.fileOf(last) && ctx.Err() == nil; file += l.PerFile {
		lines, err := l.lines(file)
		if err != nil {
			return err
		}
		stall.Progress(ctx)
		end := min(newest(), file+l.PerFile-1)
		for _, line := range lines {
			if previous.Seq >= end {
				return l.damage(previous.Seq+1, "was not written by Cube")
			}
			previous, err = l.verifyLine(line, previous, trusted)
			if err != nil {
				return err
			}
		}
		if previous.Seq < min(last, end) {
			return l.damage(previous.Seq+1, "is missing")
		}
	}
	return ctx.Err()
}

func (l Layout) verifyLine(line string, previous api.AuditHead, trusted map[uint64]string) (api.AuditHead, error) {
	seq := previous.Seq + 1
	e, ok := api.ParseAuditLine(line)
	switch {
	case !ok:
		return previous, l.damage(seq, "was modified")
	case e.Seq != seq:
		return previous, l.damage(seq, "is missing or out of order")
	case previous.Hash != "" && e.Prev != previous.Hash:
		return previous, l.damage(seq, "does not chain to the previous entry")
	case trusted[seq] != "" && trusted[seq] != e.Hash:
		return previous, l.damage(seq, "or an earlier entry was replaced")
	}
	return e.Head(), nil
}
