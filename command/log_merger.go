package command

import (
	"context"
	"io"
	"slices"
	"sync"
	"time"

	"cube/api"
)

const (
	// followDelay is how long a line waits for earlier lines of other instances while logs are followed. Lines can
	// arrive that late, and the delay is too short to notice.
	followDelay = 100 * time.Millisecond
	// mergeTimeout is how long a line waits if logs are not followed. A node may need time to read its files, but a
	// node that does not answer must not block the others for long.
	mergeTimeout = 3 * time.Second
	// mergeBuffer is how many bytes of each instance are buffered. When the buffer is full, the stream blocks, all the
	// way back to the node. So a slow reader does not use up memory.
	mergeBuffer = 64 << 10
)

// logMerger merges the logs of several instances, sorted by time. It writes a line when every other instance has a
// later line, has ended, or has not delivered anything for a while. Lines that arrive later than that are out of order,
// but the lines of one instance never are.
type logMerger struct {
	out        io.Writer
	escape     bool // for terminals: escape control characters, except colours
	timestamps bool // show timestamps
	maxDelay   time.Duration
	now        func() time.Time

	mu      sync.Mutex // guards the fields below and the queues of the streams
	streams []*logStream
	closed  bool
	changed chan struct{} // has one element if something has changed
}

func newLogMerger(out io.Writer, hold time.Duration, now func() time.Time) *logMerger {
	return &logMerger{out: out, maxDelay: hold, now: now, changed: make(chan struct{}, 1)}
}

// logStream is the log of one instance in a logMerger. One goroutine writes to it.
type logStream struct {
	lineSplitter
	merger  *logMerger
	ctx     context.Context // cancels the wait for free space in the queue
	prefix  string
	notFull chan struct{} // has one element if the queue has free space again

	// Only the writing goroutine uses these fields.
	seen     bool      // at least one line has arrived
	untimed  bool      // at least one line had no timestamp
	last     time.Time // time of the latest line
	repeated int       // number of lines with that time
	skip     int       // number of lines with that time to skip after resuming

	queue []logLine // guarded by merge.mu
	bytes int       // size of the queue
	order time.Time // order of the last line in the queue; never decreases
	ended bool
}

// logLine is a line that is waiting in a queue.
type logLine struct {
	text    string    // includes the timestamp if timestamps are shown
	order   time.Time // sort key
	arrived time.Time
}

// open adds an instance, with a prefix for its lines. Lines with the same time are sorted by the order of the open
// calls.
func (m *logMerger) open(ctx context.Context, prefix string) *logStream {
	s := &logStream{merger: m, ctx: ctx, prefix: prefix, notFull: make(chan struct{}, 1)}
	s.onLine = s.enqueue
	m.mu.Lock()
	defer m.mu.Unlock()
	m.streams = append(m.streams, s)
	return s
}

func (m *logMerger) signal() {
	select {
	case m.changed <- struct{}{}:
	default:
	}
}

// finish tells run that there will be no further streams.
func (m *logMerger) finish() {
	m.mu.Lock()
	m.closed = true
	m.mu.Unlock()
	m.signal()
}

// run writes lines until finish was called and all streams have ended, until ctx ends, or until writing fails.
func (m *logMerger) run(ctx context.Context) error {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		line, prefix, wait, done := m.next(m.now())
		switch {
		case done:
			return nil
		case line != nil:
			text := line.text
			if m.escape {
				text = printableColours(text)
			}
			if _, err := io.WriteString(m.out, prefix+text+"\n"); err != nil {
				return err
			}
			continue
		case wait > 0:
			timer.Reset(wait)
		default:
			timer.Stop()
		}
		select {
		case <-m.changed:
		case <-timer.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// next removes the next line to write. If there is none yet, wait is how long to wait before trying again; 0 means
// until something changes.
func (m *logMerger) next(now time.Time) (line *logLine, prefix string, wait time.Duration, done bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.streams = slices.DeleteFunc(m.streams, func(s *logStream) bool { return s.ended && len(s.queue) == 0 })
	var first *logStream
	all, full, oldest := true, false, now
	for _, s := range m.streams {
		if len(s.queue) == 0 {
			all = false
			continue
		}
		if first == nil || s.queue[0].order.Before(first.queue[0].order) {
			first = s
		}
		full = full || s.bytes >= mergeBuffer
		if s.queue[0].arrived.Before(oldest) {
			oldest = s.queue[0].arrived
		}
	}
	if first == nil {
		return nil, "", 0, m.closed && len(m.streams) == 0
	}
	if waited := now.Sub(oldest); !all && !full && waited < m.maxDelay {
		return nil, "", m.maxDelay - waited, false
	}
	l := first.queue[0]
	first.queue[0] = logLine{}
	first.queue, first.bytes = first.queue[1:], first.bytes-len(l.text)
	select {
	case first.notFull <- struct{}{}:
	default:
	}
	return &l, first.prefix, 0, false
}

// enqueue adds a line to the queue. It blocks while the queue is full.
func (s *logStream) enqueue(line []byte) error {
	at, text := api.CutLogTime(string(line))
	if s.skip > 0 && at.Equal(s.last) {
		s.skip--
		return nil
	}
	s.seen, s.skip, s.untimed = true, 0, s.untimed || at.IsZero()
	if at.Equal(s.last) {
		s.repeated++
	} else {
		s.last, s.repeated = at, 1
	}
	if s.merger.timestamps {
		text = string(api.AppendLogTime(nil, at)) + text
	}
	for {
		s.merger.mu.Lock()
		if s.bytes < mergeBuffer {
			if at.After(s.order) {
				s.order = at
			}
			s.queue = append(s.queue, logLine{text, s.order, s.merger.now()})
			s.bytes += len(text)
			s.merger.mu.Unlock()
			s.merger.signal()
			return nil
		}
		s.merger.mu.Unlock()
		select {
		case <-s.notFull:
		case <-s.ctx.Done():
			return s.ctx.Err()
		}
	}
}

// resume changes a request so that it continues after the last line. whole is false if lines may be missing, because
// the time of a line is unknown.
func (s *logStream) resume(r api.LogRequest) (next api.LogRequest, lossless bool) {
	s.partial = nil // the whole line will arrive again
	switch {
	case s.untimed:
		r.Tail = 0
		return r, false
	case s.seen:
		r.Tail = -1
		r.Since = s.last
		s.skip = s.repeated
	}
	return r, true
}

// Close marks the end of the instance's log.
func (s *logStream) Close() error {
	err := s.lineSplitter.Close()
	s.merger.mu.Lock()
	s.ended = true
	s.merger.mu.Unlock()
	s.merger.signal()
	return err
}
