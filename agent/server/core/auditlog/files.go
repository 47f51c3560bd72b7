// Package auditlog stores a hash chain of audit entries in files, one JSON object per line.
//
// Each file covers a fixed range of sequence numbers. The head of a chain therefore determines which entries must still
// exist, and an attacker cannot disguise the deletion of old entries as log rotation.
package auditlog

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/internal/lib/diskspace"
)

// Layout describes the files of a chain. Its methods are read-only and are safe for concurrent use.
type Layout struct {
	Dir, Name string
	PerFile   uint64 // entries in a full file
	Keep      uint64 // number of full files to retain
	// MinAge protects additional files from deletion until they reach this age, so that a flood of entries cannot erase
	// recent history.
	MinAge time.Duration
	Now    func() time.Time // the clock for MinAge; nil means time.Now
}

// fileOf returns the first Seq of the file that contains seq. Files are identified by this number.
func (l Layout) fileOf(seq uint64) uint64 { return (max(seq, 1)-1)/l.PerFile*l.PerFile + 1 }

func (l Layout) path(file uint64) string {
	return filepath.Join(l.Dir, fmt.Sprintf("%s-%012d.jsonl", l.Name, file))
}

// files lists the existing files, oldest first.
func (l Layout) files() (out []uint64, err error) {
	entries, err := os.ReadDir(l.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		var file uint64
		_, scanErr := fmt.Sscanf(e.Name(), l.Name+"-%d.jsonl", &file)
		if scanErr == nil && e.Name() == filepath.Base(l.path(file)) {
			out = append(out, file)
		}
	}
	return out, err
}

// lines returns the complete lines of a file. A missing file is treated as empty.
func (l Layout) lines(file uint64) ([]string, error) {
	b, err := os.ReadFile(l.path(file))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	lines := strings.Split(string(b), "\n")
	return lines[:len(lines)-1], err
}

// Writer appends to the files of a chain. It is not safe for concurrent use.
type Writer struct {
	Layout
	NoSync bool

	head   api.AuditHead
	loaded bool // false before the first use and after a failed write
}

// Head returns the last entry that was written.
func (w *Writer) Head() (api.AuditHead, error) {
	if w.loaded {
		return w.head, nil
	}
	files, err := w.files()
	if err != nil {
		return w.head, err
	}
	for _, file := range slices.Backward(files) {
		last, err := w.recoverFile(file)
		if err != nil {
			return w.head, err
		}
		if last.Seq > 0 {
			w.head = last
			break
		}
	}
	w.loaded = true
	return w.head, nil
}

// recoverFile removes the partial line that a crash or a full disk leaves behind, and returns the last valid entry.
func (w *Writer) recoverFile(file uint64) (last api.AuditHead, err error) {
	b, err := os.ReadFile(w.path(file))
	if err != nil {
		return last, err
	}
	end := bytes.LastIndexByte(b, '\n') + 1
	if end < len(b) {
		if err := os.Truncate(w.path(file), int64(end)); err != nil {
			return last, err
		}
	}
	for _, line := range slices.Backward(bytes.Split(b[:end], []byte("\n"))) {
		if e, ok := api.ParseAuditLine(string(line)); ok {
			return e.Head(), nil
		}
	}
	return last, nil
}

// Append writes consecutive lines, ending with the entry identified by head. It skips any lines that have already been
// written.
func (w *Writer) Append(lines []string, head api.AuditHead) error {
	written, err := w.Head()
	if err != nil || head.Seq <= written.Seq {
		return err
	}
	unwritten := int(min(uint64(len(lines)), head.Seq-written.Seq))
	lines = lines[len(lines)-unwritten:]
	for len(lines) > 0 {
		seq := head.Seq - uint64(len(lines)) + 1
		file := w.fileOf(seq)
		n := min(len(lines), int(file+w.PerFile-seq))
		if err := w.write(file, lines[:n], seq+uint64(n)); err != nil {
			w.loaded = false
			return err
		}
		lines = lines[n:]
	}
	w.head = head
	if w.fileOf(head.Seq) != w.fileOf(written.Seq) {
		return w.prune()
	}
	return nil
}

// write appends to a file. It reopens the file on every call, so that entries never go to a file that has been deleted
// or replaced. next is the Seq that follows the lines.
func (w *Writer) write(file uint64, lines []string, next uint64) error {
	if err := os.Mkdir(w.Dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	f, err := os.OpenFile(w.path(file), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(strings.Join(lines, "\n") + "\n")
	if err == nil && !w.NoSync {
		w.reserve(f, file+w.PerFile == next)
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// reserve sets room aside for the next entries. An exec session needs an audit entry, and people may need such a
// session to free a full disk. A complete file gives the room back. Errors are ignored.
func (w *Writer) reserve(f *os.File, complete bool) {
	const step = 1 << 20
	info, err := f.Stat()
	if err != nil {
		return
	}
	if complete {
		_ = f.Truncate(info.Size())
	} else {
		_ = diskspace.Reserve(f, (info.Size()/step+2)*step) // leaves between one and two steps free
	}
}
