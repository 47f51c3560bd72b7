package logstore

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"os"
	"slices"
	"time"

	"github.com/klauspost/compress/zstd"

	"cube/api"
	"cube/api/brief"
	"cube/api/logmerge"
	"cube/client/driver/transcript"
	"cube/internal/lib/rpc"
)

// search is one call of Store.Search. Only one of its parts runs at a time.
type search struct {
	rpc.LogSearch
	store        *Store
	pattern      *pattern
	since, until string     // see api.FormatLogTime
	idle         []*scanner // A cron job has thousands of small files.
}

// scanner has the memory for reading one log.
type scanner struct {
	unpacker       *zstd.Decoder
	block, scratch []byte
}

// Search returns the matching lines of the stored logs and of the given containers, and says what is missing. List the
// containers first, so that one that is removed meanwhile is found in the store.
func (s *Store) Search(ctx context.Context, q rpc.LogSearch, live []Container) (iter.Seq[api.LogEntry], error) {
	p, err := compile(q.Grep)
	if err != nil {
		return nil, err
	}
	x := &search{LogSearch: q, store: s, pattern: p, since: api.FormatLogTime(q.Since),
		until: api.FormatLogTime(q.Until)}
	s.lock()
	defer s.mu.Unlock()
	j := cmp.Or(s.jobs[q.Job], &jobLogs{})
	var parts []logmerge.Found
	if l := j.lost; l.Cause != "" && l.Created >= q.Created && !l.Until.Before(q.Since) {
		parts = append(parts, logmerge.Found{Entries: slices.Values([]api.LogEntry{s.describe(l)})})
	}
	for _, f := range j.files {
		isLive := func(c Container) bool { return c.sameRun(&f.Source) }
		if x.selects(&f.Source) && !f.Last.Before(q.Since) && !slices.ContainsFunc(live, isLive) {
			parts = append(parts, logmerge.Found{First: api.FormatLogTime(f.First), Last: api.FormatLogTime(f.Last),
				Entries: x.entries(&f.Source, func(yield yieldFunc) (span, error) {
					return x.readFile(ctx, f, yield)
				})})
		}
	}
	for _, c := range live {
		if x.selects(&c.Source) {
			parts = append(parts, logmerge.Found{
				Entries: x.entries(&c.Source, func(yield yieldFunc) (span, error) {
					return x.readLive(ctx, c, yield)
				})})
		}
	}
	return logmerge.Merge(parts, q.Tail), nil
}

func (s *Store) describe(l loss) api.LogEntry {
	why := "could not be saved; see the agent's log"
	switch limits := s.limits.Load(); l.Cause {
	case causeAge:
		why = "were deleted after " + brief.Duration(limits.Age) + " (client.logs.max_age)"
	case causeSize:
		why = "were deleted to stay within " + api.FormatBytes(limits.Bytes) + " (client.logs.max_size)"
	case causeDisk:
		why = "were deleted because the disk was almost full"
	}
	return logmerge.NoticeGap.Entry("some lines up to %s %s", l.Until.UTC().Format(time.RFC3339), why)
}

func (x *search) selects(s *Source) bool {
	allows := func(wanted, value string) bool { return wanted == "" || wanted == value }
	return s.Job == x.Job && s.Created >= x.Created && s.Part == x.Part && allows(x.Child, s.Child) &&
		allows(x.Task, s.Task) && allows(x.Allocation, s.ID) && (x.Slot == nil || *x.Slot == int(s.Slot))
}

type yieldFunc = func(api.LogEntry) bool

var errEnough = errors.New("the caller needs no more lines")

// entries yields what read finds, followed by a notice if that is not all.
func (x *search) entries(from *Source, read func(yieldFunc) (span, error)) iter.Seq[api.LogEntry] {
	return func(yield yieldFunc) {
		switch lines, err := read(yield); {
		case errors.Is(err, errEnough):
		case err != nil:
			yield(logmerge.NoticeFailed.Entry("failed to read the log of %s (%.8s): %s", from.instance(), from.ID, err))
		case lines.Rotated.After(x.Since):
			yield(logmerge.NoticeGap.Entry("the log of %s (%.8s) was rotated, so its lines before %s may be missing",
				from.instance(), from.ID, lines.Rotated.UTC().Format(time.RFC3339)))
		}
	}
}

func (x *search) readLive(ctx context.Context, c Container, yield yieldFunc) (span, error) {
	log, err := c.open(ctx)
	if log != nil {
		defer log.Close()
	}
	// A container is copied before it is removed. So if there is no file yet, the driver has opened the whole log.
	if f := x.store.find(&c.Source); f != nil {
		return x.readFile(ctx, f, yield)
	}
	if log == nil {
		return span{}, err
	}
	err = x.scan(ctx, &scanner{}, log, &c.Source, yield)
	return log.span, err
}

func (x *search) readFile(ctx context.Context, f *file, yield yieldFunc) (span, error) {
	if ctx.Err() != nil || (!x.Until.IsZero() && f.First.After(x.Until)) {
		return f.span, ctx.Err()
	}
	in, err := os.Open(x.store.pathOf(&f.Source))
	if err != nil {
		return f.span, err
	}
	defer in.Close()
	s, err := x.takeScanner()
	if err != nil {
		return f.span, err
	}
	defer func() { x.idle = append(x.idle, s) }()
	if err := s.unpacker.Reset(in); err != nil {
		return f.span, err
	}
	return f.span, x.scan(ctx, s, s.unpacker, &f.Source, yield)
}

func (x *search) takeScanner() (*scanner, error) {
	if n := len(x.idle); n > 0 {
		s := x.idle[n-1]
		x.idle = x.idle[:n-1]
		return s, nil
	}
	// This decoder starts no goroutines, so it needn't be closed.
	unpacker, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(false),
		zstd.WithDecoderMaxWindow(window))
	return &scanner{unpacker: unpacker, block: make([]byte, 64<<10)}, err
}

func (x *search) scan(ctx context.Context, s *scanner, log io.Reader, from *Source, yield yieldFunc) error {
	blocks := bufio.NewScanner(log)
	blocks.Buffer(s.block, 2*api.MaxSearchLine)
	blocks.Split(func(data []byte, _ bool) (int, []byte, error) {
		if end := bytes.LastIndexByte(data, '\n') + 1; end > 0 {
			return end, data[:end], nil
		}
		return 0, nil, nil
	})
	e := api.LogEntry{Instance: from.instance(), Slot: int(from.Slot), ID: from.ID}
	for ctx.Err() == nil && blocks.Scan() {
		for line := range x.pattern.candidates(blocks.Bytes(), &s.scratch) {
			if line = line[:len(line)-1]; !x.matches(line) {
				continue
			}
			text := string(line)
			e.Time, e.Text = text[:timeBytes], text[textAt:]
			if !yield(e) {
				return errEnough
			}
		}
	}
	return cmp.Or(ctx.Err(), blocks.Err())
}

func (x *search) matches(line []byte) bool {
	return len(line) >= textAt && string(line[:timeBytes]) >= x.since &&
		(x.Until.IsZero() || string(line[:timeBytes]) <= x.until) &&
		transcript.Wanted(api.LogRequest{Stream: x.Stream}, transcript.Stream(line[streamAt])) &&
		(x.Grep == "" || x.pattern.Match(line[textAt:]))
}
