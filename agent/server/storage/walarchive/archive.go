// Package walarchive copies the write-ahead log of a PostgreSQL database to a store, and reads it back. It also has
// the commands for a standby. It knows nothing about volumes or the cluster's state: the packages volumebackup and
// standby decide what to do.
package walarchive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"time"

	"github.com/klauspost/compress/zstd"

	"cube/agent/server/storage/backup"
	"cube/internal/lib/pgwal"
	"cube/internal/lib/stall"
	"cube/internal/protocol/seal"
)

const (
	maxPiece = 16 << 20 // bytes before compression
	// These count the time without progress. The first is long, so that a restore outlasts a store that stumbles.
	storeTimeout, roundTimeout = 15 * time.Minute, time.Minute
	// minMerged is the least number of pieces that are worth downloading to make one of them.
	minMerged = 4
	// attempts is how often a reader looks for a piece. A merge may have replaced it meanwhile.
	attempts = 3
)

// Archive is an unbroken stretch of one database's log, in a folder. Each file is a compressed and sealed piece, named
// START-END-UNTIL. Pieces may overlap. Then they agree, so a deposed leader's late write does no harm. The methods are
// safe for concurrent use.
type Archive struct {
	Store  backup.Store
	Folder string
	Key    *seal.Key
	// Leads fails once another server may be writing to the store. It is called before deletions.
	Leads func(context.Context) error
}

// piece is a file of an archive. An empty one says that the database was idle.
type piece struct {
	start, end pgwal.LSN
	until      time.Time // everything that was committed by then is before end
}

const pieceFormat = "%016X-%016X-%d"

func (a Archive) file(p piece) string {
	return path.Join(a.Folder, fmt.Sprintf(pieceFormat, uint64(p.start), uint64(p.end), p.until.UnixMilli()))
}

// BrokenError means that a piece is missing or was altered.
type BrokenError struct {
	At    pgwal.LSN
	Until time.Time // the last moment before the break; zero if there is none
}

func (e *BrokenError) Error() string {
	return fmt.Sprintf("the piece of the database's log at %s is missing or damaged", e.At)
}

func untilStalled(ctx context.Context) (context.Context, context.CancelFunc) {
	return stall.WithTimeout(ctx, storeTimeout, errNoResponse)
}

// ForRound shortens the wait for the store, for work that is repeated every few seconds anyway.
func ForRound(ctx context.Context) (context.Context, context.CancelFunc) {
	return stall.WithTimeout(ctx, roundTimeout, errNoResponse)
}

var errNoResponse = errors.New("the store does not respond")

func (a Archive) put(ctx context.Context, p piece, data []byte) error {
	ctx, cancel := untilStalled(ctx)
	defer cancel()
	encoder, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithWindowSize(256<<10), zstd.WithLowerEncoderMem(true)) // The options are valid.
	return a.Store.Put(ctx, a.file(p), a.Key.Seal(a.file(p), encoder.EncodeAll(data, nil)))
}

// get returns fs.ErrNotExist for a piece that was altered, too.
func (a Archive) get(ctx context.Context, p piece) ([]byte, error) {
	ctx, cancel := untilStalled(ctx)
	defer cancel()
	sealed, err := a.Store.Get(ctx, a.file(p), 2*maxPiece)
	if err != nil {
		return nil, err
	}
	compressed, err := a.Key.Open(a.file(p), sealed)
	if err != nil {
		return nil, fs.ErrNotExist
	}
	decoder, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1)) // The option is valid.
	defer decoder.Close()
	return decoder.DecodeAll(compressed, make([]byte, 0, p.end-p.start))
}

func (a Archive) delete(ctx context.Context, pieces []piece) error {
	if len(pieces) == 0 {
		return nil
	}
	ctx, cancel := untilStalled(ctx)
	defer cancel()
	if err := a.Leads(ctx); err != nil {
		return err
	}
	for _, p := range pieces {
		if err := a.Store.Delete(ctx, a.file(p)); err != nil {
			return err
		}
	}
	return nil
}

// Index lists the pieces of an archive.
type Index struct {
	archive Archive
	pieces  []piece // by start, and then the longest and latest first
}

// List returns the pieces that the store has now.
func (a Archive) List(ctx context.Context) (x Index, err error) {
	for range attempts { // A listing that overlaps with deletions can show a hole that never existed.
		x, err = a.listOnce(ctx)
		if err != nil {
			break
		}
		if _, hole := x.piecesFrom(x.start()); hole == nil {
			break
		}
	}
	return x, err
}

func (a Archive) listOnce(ctx context.Context) (Index, error) {
	ctx, cancel := untilStalled(ctx)
	defer cancel()
	files, err := a.Store.Files(ctx, a.Folder)
	x := Index{archive: a}
	for _, f := range files {
		var p piece
		var until int64
		_, invalid := fmt.Sscanf(path.Base(f.Name), pieceFormat, &p.start, &p.end, &until)
		p.until = time.UnixMilli(until).UTC()
		isPiece := invalid == nil && a.file(p) == f.Name
		if isPiece && p.end-p.start <= maxPiece {
			x.pieces = append(x.pieces, p)
		}
	}
	slices.SortFunc(x.pieces, func(a, b piece) int {
		return cmp.Or(cmp.Compare(a.start, b.start), cmp.Compare(b.end, a.end), b.until.Compare(a.until))
	})
	return x, err
}

func (x Index) start() pgwal.LSN {
	if len(x.pieces) == 0 {
		return 0
	}
	return x.pieces[0].start
}

// piecesFrom returns the pieces that continue the log from a position, and a *BrokenError if others follow after a
// hole.
func (x Index) piecesFrom(at pgwal.LSN) (run []piece, _ error) {
	last := piece{end: at}
	for _, p := range x.pieces {
		switch {
		case p.start > last.end:
			return run, &BrokenError{last.end, last.until}
		case p.end > last.end, p.end == last.end && p.until.After(last.until):
			run = append(run, p)
			last = p
		}
	}
	if len(x.pieces) == 0 {
		return nil, &BrokenError{At: at}
	}
	return run, nil
}

// Reach returns how far the log goes on from a position, and the moment up to which it has all commits. That is zero if
// the log ends earlier. If it is cut short by a hole, Reach also returns a *BrokenError.
func (x Index) Reach(from pgwal.LSN) (end pgwal.LSN, until time.Time, _ error) {
	run, err := x.piecesFrom(from)
	if len(run) == 0 {
		return from, time.Time{}, err
	}
	return run[len(run)-1].end, run[len(run)-1].until, err
}

// Until returns the moment at which the archive ends, or has its first hole.
func (x Index) Until() time.Time {
	_, until, _ := x.Reach(x.start())
	return until
}

// Open reads the log from a position on. Read ends with io.EOF, a *BrokenError or the store's error.
func (x Index) Open(ctx context.Context, from pgwal.LSN) io.Reader {
	r := &reader{ctx: ctx, archive: x.archive, read: piece{end: from}}
	r.pieces, r.hole = x.piecesFrom(from)
	return r
}

type reader struct {
	ctx     context.Context
	archive Archive
	pieces  []piece
	hole    error // returned after the last piece
	read    piece // the latest one
	unread  []byte
}

func (r *reader) Read(p []byte) (int, error) {
	for len(r.unread) == 0 {
		if len(r.pieces) == 0 {
			return 0, cmp.Or(r.hole, io.EOF)
		}
		if err := r.next(); err != nil {
			// Wrap the error, so that callers don't take a store's io.ErrUnexpectedEOF for the end of the log.
			return 0, fmt.Errorf("%w", err)
		}
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

func (r *reader) next() error {
	wanted := r.pieces[0]
	for i := 0; i < attempts && len(r.pieces) > 0; i++ {
		p := r.pieces[0]
		data, err := r.archive.get(r.ctx, p)
		if err == nil {
			r.unread = data[r.read.end-p.start:]
			r.read, r.pieces = p, r.pieces[1:]
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		x, err := r.archive.List(r.ctx)
		if err != nil {
			return err
		}
		r.pieces, r.hole = x.piecesFrom(r.read.end)
		r.pieces = slices.DeleteFunc(r.pieces, func(p piece) bool {
			beforeWanted := p.end < wanted.end || p.until.Before(wanted.until)
			return p.end == r.read.end && beforeWanted
		})
	}
	return &BrokenError{r.read.end, r.read.until}
}

// Check returns a *BrokenError if the log has a hole after a position. It also reads a share of the pieces: with
// part 2 of 7 parts, it reads the second piece and every seventh after it.
func (x Index) Check(ctx context.Context, from pgwal.LSN, part, parts int) error {
	run, err := x.piecesFrom(from)
	for i := part - 1; i < len(run) && err == nil; i += parts {
		r := reader{ctx: ctx, archive: x.archive, pieces: run[i:], read: piece{end: from}}
		if i > 0 {
			r.read = run[i-1]
		}
		err = r.next()
	}
	return err
}

// CopyTo stores a part of the log in another archive, which doesn't learn its moments. It returns a *BrokenError
// unless x has all of that part.
func (x Index) CopyTo(ctx context.Context, other Archive, from, to pgwal.LSN) error {
	log, buffer := x.Open(ctx, from), make([]byte, min(to-from, maxPiece/2))
	for from < to {
		data := buffer[:min(to-from, maxPiece/2)]
		_, err := io.ReadFull(log, data)
		if err == io.EOF || err == io.ErrUnexpectedEOF {
			return &BrokenError{At: from}
		}
		if err != nil {
			return err
		}
		p := piece{start: from, end: from + pgwal.LSN(len(data)), until: time.UnixMilli(0)}
		if err := other.put(ctx, p, data); err != nil {
			return err
		}
		from = p.end
	}
	return nil
}

// Trim deletes the log before a position, except for what a Writer needs to resume.
func (x Index) Trim(ctx context.Context, before pgwal.LSN) error {
	end, _, _ := x.Reach(x.start())
	return x.archive.delete(ctx, x.where(func(p piece) bool { return p.end+overlap < min(before, end) }))
}

// Delete deletes the whole archive.
func (x Index) Delete(ctx context.Context) error { return x.archive.delete(ctx, x.pieces) }

func (x Index) where(keep func(piece) bool) []piece {
	return slices.DeleteFunc(slices.Clone(x.pieces), func(p piece) bool { return !keep(p) })
}

// Merge joins small pieces of the same hour. Otherwise, each day would add 17,280 files. It leaves those that the log
// may still add to, so that each byte is only merged once. It returns a *BrokenError if it comes across damage, and
// must not overlap with Trim.
func (x Index) Merge(ctx context.Context) error {
	run, err := x.piecesFrom(x.start())
	var before time.Time // the moment that the pieces before run reach
	for len(run) > 0 && err == nil {
		hour := run[0].until.Truncate(time.Hour)
		n := 1 // how many pieces to merge
		for n < len(run) {
			fits := run[n].end-run[0].start <= maxPiece
			if !fits || !run[n].until.Truncate(time.Hour).Equal(hour) {
				break
			}
			n++
		}
		if n == len(run) { // An idle database only adds empty pieces, and each makes the earlier ones useless.
			useless := func(p piece) bool { return p.start == p.end && p.until.Before(run[n-1].until) }
			return x.archive.delete(ctx, x.where(useless))
		}
		merged := piece{run[0].start, run[n-1].end, run[n-1].until}
		parts := x.where(func(p piece) bool {
			covered := p.start >= merged.start && p.end <= merged.end && !p.until.After(merged.until)
			return covered && p != merged
		})
		if len(parts) >= minMerged {
			// Open would also download the piece that ends where this one starts.
			source := &reader{ctx: ctx, archive: x.archive, pieces: run[:n],
				read: piece{end: merged.start, until: before}}
			err = x.replace(ctx, parts, merged, source)
		}
		before = merged.until
		run = run[n:]
	}
	return err
}

func (x Index) replace(ctx context.Context, parts []piece, merged piece, source io.Reader) error {
	data := make([]byte, merged.end-merged.start)
	if _, err := io.ReadFull(source, data); err != nil {
		return err
	}
	if err := x.archive.put(ctx, merged, data); err != nil {
		return err
	}
	if _, err := x.archive.get(ctx, merged); err != nil {
		return err
	}
	return x.archive.delete(ctx, parts)
}
