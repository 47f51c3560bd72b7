package logstore

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"iter"
	"os"
	"slices"
	"time"

	"github.com/klauspost/compress/zstd"

	"cube/api"
	"cube/api/brief"
	"cube/api/logmerge"
	"cube/client/driver/transcript"
	"cube/internal/protocol/rpc"
)

// search is one call of Store.Search. Only one of its parts runs at a time.
type search struct {
	rpc.LogSearch
	store        *Store
	pattern      *pattern
	since, until string     // see api.FormatLogTime
	idle         []*scanner // kept for reuse, because a cron job has thousands of small files
	// The lines of all nodes wait for this one's, so a driver that hangs must not hold up the search.
	driver logmerge.Patience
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
	l := j.lost
	lossAffectsSearch := l.Created >= q.Created && !l.Until.Before(q.Since)
	if l.Cause != "" && lossAffectsSearch {
		parts = append(parts, logmerge.Found{Entries: slices.Values([]api.LogEntry{s.lossNotice(l)})})
	}
	for _, r := range x.runs(j.files, live) {
		parts = append(parts, x.partsOf(ctx, r)...)
	}
	return logmerge.Merge(parts, q.LogSearch), nil
}

// section is consecutive output of one run: some files, and then possibly what only the driver has.
type section struct {
	from     *Source
	previous *file // the file before the section, or nil
	files    []*file
	live     *Container
}

// runs returns a section for each run that the search selects.
func (x *search) runs(files []*file, live []Container) (all []*section) {
	byID := map[runID]*section{}
	of := func(from *Source) *section {
		id := from.runID()
		if byID[id] == nil {
			byID[id] = &section{from: from}
			all = append(all, byID[id])
		}
		return byID[id]
	}
	for _, f := range files {
		if x.selects(&f.Source) {
			r := of(&f.Source)
			r.files = append(r.files, f)
		}
	}
	for _, c := range live {
		if x.selects(&c.Source) {
			of(&c.Source).live = &c
		}
	}
	for _, r := range all {
		slices.SortFunc(r.files, byNumber)
	}
	return all
}

// partsOf cuts a run into its files, so that a tail can skip the old ones. Context needs them in one piece.
func (x *search) partsOf(ctx context.Context, run *section) (parts []logmerge.Found) {
	if x.Context > 0 {
		return []logmerge.Found{x.part(ctx, run)}
	}
	for _, f := range run.files {
		parts = append(parts, x.part(ctx, &section{from: run.from, files: []*file{f}}))
	}
	if run.live != nil {
		parts = append(parts, x.part(ctx, &section{from: run.from, previous: lastOf(run.files), live: run.live}))
	}
	return parts
}

func (x *search) part(ctx context.Context, s *section) logmerge.Found {
	var times span
	if s.previous != nil {
		times.include(s.previous.Last)
	}
	for _, f := range s.files {
		times.include(f.First)
		times.include(f.Last)
	}
	found := logmerge.Found{First: api.FormatLogTime(times.First), Entries: func(yield func(api.LogEntry) bool) {
		out := &matcher{search: x, from: s.from, yield: yield}
		if err := x.read(ctx, s, out); err != nil {
			out.fail(err)
		}
	}}
	if s.live == nil {
		found.Last = api.FormatLogTime(times.Last)
	}
	return found
}

func (s *Store) lossNotice(l loss) api.LogEntry {
	why := "could not be saved; see the agent's log"
	switch limits := s.limits.Load(); l.Cause {
	case causeAge:
		why = "were deleted after " + brief.Duration(limits.Age) + " (client.logs.max_age)"
	case causeSize:
		why = "were deleted to stay within " + api.FormatBytes(limits.Bytes) + " (client.logs.max_size)"
	case causeDisk:
		why = "were deleted because the disk was almost full"
	}
	return logmerge.NoticeGap.Entry("some lines up to %s %s", formatTime(l.Until), why)
}

func (x *search) selects(s *Source) bool {
	allows := func(wanted, value string) bool { return wanted == "" || wanted == value }
	sameJob := s.Job == x.Job && s.Created >= x.Created && allows(x.Child, s.Child)
	sameTask := allows(x.Task, s.Task) && s.Part == x.Part
	sameSlot := x.Slot == nil || *x.Slot == int(s.Slot)
	return sameJob && sameTask && sameSlot && allows(x.Allocation, s.ID)
}

func (x *search) read(ctx context.Context, s *section, out *matcher) error {
	files, last := s.files, s.previous
	for {
		for _, f := range files {
			if out.stopped || ctx.Err() != nil {
				return ctx.Err()
			}
			if err := x.readFile(ctx, f, out); err != nil {
				out.fail(err)
			}
			last = f
		}
		if s.live == nil || last.endsRun() || out.stopped {
			return nil
		}
		var err error
		files, err = x.readLive(ctx, s.live, last, out)
		if len(files) == 0 {
			return err
		}
	}
}

// readLive reads the lines that follow a file. If those have moved to the store meanwhile, it returns their files.
func (x *search) readLive(ctx context.Context, c *Container, last *file, out *matcher) ([]*file, error) {
	limited := *c
	limited.Records = func(ctx context.Context) (io.ReadCloser, error) { return x.driver.Open(ctx, c.Records) }
	log, err := limited.open(ctx, x.store.positionAfter(last), true)
	if err == nil {
		defer log.Close()
	}
	// A container is copied before it is removed. So if no file ends the run yet, the driver has opened the whole log.
	newer := x.store.filesAfter(&c.Source, last)
	continues := err == nil && last != nil && log.GapEnd.IsZero()
	if len(newer) > 0 && (!continues || lastOf(newer).endsRun()) {
		return newer, nil
	}
	if err != nil {
		return nil, err
	}
	if !log.GapEnd.IsZero() {
		out.endGroup()
	}
	err = (&scanner{}).scan(ctx, log, out)
	out.reportGap(log.span)
	return nil, err
}

func (x *search) readFile(ctx context.Context, f *file, out *matcher) error {
	out.reportGap(f.span)
	if !x.overlaps(f.First, f.Last) {
		return nil
	}
	in, err := os.Open(x.store.pathOf(f))
	if errors.Is(err, fs.ErrNotExist) {
		out.notify(logmerge.NoticeGap.Entry("some lines up to %s were deleted during the search", formatTime(f.Last)))
		return nil
	}
	if err != nil {
		return err
	}
	defer in.Close()
	s, err := x.takeScanner()
	if err != nil {
		return err
	}
	defer func() { x.idle = append(x.idle, s) }()
	if err := s.unpacker.Reset(in); err != nil {
		return err
	}
	return s.scan(ctx, s.unpacker, out)
}

func (x *search) overlaps(first, last time.Time) bool {
	if last.Before(x.Since) {
		return false
	}
	return x.Until.IsZero() || !first.After(x.Until)
}

func formatTime(at time.Time) string { return at.UTC().Format(time.RFC3339) }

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

func (s *scanner) scan(ctx context.Context, log io.Reader, out *matcher) error {
	blocks := bufio.NewScanner(log)
	blocks.Buffer(s.block, 2*api.MaxSearchLine)
	blocks.Split(func(data []byte, _ bool) (int, []byte, error) {
		if end := bytes.LastIndexByte(data, '\n') + 1; end > 0 {
			return end, data[:end], nil
		}
		return 0, nil, nil
	})
	for ctx.Err() == nil && !out.stopped && blocks.Scan() {
		out.addBlock(blocks.Bytes(), &s.scratch)
	}
	return cmp.Or(ctx.Err(), blocks.Err())
}

func (x *search) selectsLine(line []byte) bool {
	if len(line) <= textAt {
		return false
	}
	stamp := line[:timeBytes]
	if string(stamp) < x.since {
		return false
	}
	if !x.Until.IsZero() && string(stamp) > x.until {
		return false
	}
	return transcript.Wanted(api.LogRequest{Stream: x.Stream}, transcript.Stream(line[streamAt]))
}

// grepMatches reports whether the text of a stored line matches the search's pattern. Without one, all lines do.
func (x *search) grepMatches(line []byte) bool {
	return x.Grep == "" || logmerge.Matches(x.pattern.Regexp, line[textAt:len(line)-1])
}
