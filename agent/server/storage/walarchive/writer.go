package walarchive

import (
	"bytes"
	"context"
	"errors"
	"io"
	"time"

	"cube/internal/lib/pgwal"
)

const (
	// overlap is how many stored bytes each read repeats. If they differ, the database has another history, for example
	// because its disk was rolled back. Records have checksums and times, so a few of them are enough to tell.
	overlap = 1024
	// idleInterval is how often the store learns that an idle database has not changed.
	idleInterval = 30 * time.Second
)

// GapError says why an archive can't be continued.
type GapError string

func (e GapError) Error() string { return string(e) }

// ErrOtherHistory means that the database doesn't continue the stored log.
const ErrOtherHistory = GapError("the database's files were replaced or rolled back")

// ReadFunc is Database.Read.
type ReadFunc func(ctx context.Context, from, to pgwal.LSN) ([]byte, error)

// Writer extends an archive. It is not safe for concurrent use.
type Writer struct {
	Archive Archive // may be replaced by one with the same folder
	last    piece
	tail    []byte // the last stored bytes, up to overlap
}

// Create starts an archive shortly before the position that a database had at some moment.
func (a Archive) Create(ctx context.Context, read ReadFunc, flushed pgwal.LSN, at time.Time) (*Writer, error) {
	w := &Writer{Archive: a, last: piece{end: flushed.Page()}}
	_, err := w.Copy(ctx, read, flushed, at)
	return w, err
}

// Resume returns a writer for the end of the archive, or a *BrokenError.
func (x Index) Resume(ctx context.Context) (*Writer, error) {
	end, until, err := x.Reach(x.start())
	if err != nil {
		return nil, err
	}
	size := min(overlap, end-x.start())
	w := &Writer{Archive: x.archive, last: piece{end: end, until: until}, tail: make([]byte, size)}
	if _, err := io.ReadFull(x.Open(ctx, end-size), w.tail); err != nil {
		return nil, err
	}
	return w, nil
}

// Copy stores at most one piece on the way to flushed, the position that the database had at the given moment. It
// reports whether it has got there. After an error other than a GapError, it can be called again.
func (w *Writer) Copy(ctx context.Context, read ReadFunc, flushed pgwal.LSN, at time.Time) (done bool, _ error) {
	switch {
	case flushed < w.last.end:
		return false, ErrOtherHistory
	case flushed == w.last.end && at.Sub(w.last.until).Abs() < idleInterval:
		return true, nil
	}
	from := w.last.end - pgwal.LSN(len(w.tail))
	data, err := read(ctx, from, flushed)
	if err != nil {
		return false, err
	}
	added, continues := bytes.CutPrefix(data, w.tail)
	if !continues {
		return false, ErrOtherHistory
	}
	p := piece{w.last.end, from + pgwal.LSN(len(data)), w.last.until}
	done = p.end >= flushed
	if done {
		p.until = at
	}
	ctx, cancel := ForRound(ctx)
	defer cancel()
	if err := w.Archive.put(ctx, p, added); err != nil {
		return false, err
	}
	w.last = p
	w.tail = bytes.Clone(data[max(0, len(data)-overlap):])
	return done, nil
}

// End returns the position up to which the log is stored.
func (w *Writer) End() pgwal.LSN { return w.last.end }

// EndsArchive reports whether the log after err would be useless without a new backup.
func EndsArchive(err error) bool {
	_, gap := errors.AsType[GapError](err)
	_, broken := errors.AsType[*BrokenError](err)
	return gap || broken || errors.Is(err, errTablespace)
}
