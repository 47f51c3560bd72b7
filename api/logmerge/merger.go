package logmerge

import (
	"context"
	"slices"
	"sync"
	"time"

	"cube/api"
)

const (
	// followDelay is how long lines are buffered in follow mode, so that lines from different instances can be sorted.
	// The delay is long enough to absorb typical network latency, but too short for users to notice.
	followDelay = 100 * time.Millisecond
	// mergeTimeout is how long to wait for a slow instance when not in follow mode. Nodes need time to read their log
	// files, but an unresponsive node must not hold up the output.
	mergeTimeout = 3 * time.Second
	// mergeBuffer is the buffer size per instance, in bytes. A full buffer applies backpressure to the node, which
	// bounds memory use when the output is consumed slowly.
	mergeBuffer = 64 << 10
	// mergeLines limits the number of lines in the buffer, because even empty lines use memory.
	mergeLines = 4096
)

// merger merges the logs from several instances in timestamp order. It holds each line back until every other stream
// has either produced a later line or ended, but no longer than maxDelay. Lines that arrive late can appear out of
// order, but the order within each instance is always preserved.
type merger struct {
	out      Output
	maxDelay time.Duration
	now      func() time.Time

	mu      sync.Mutex // guards the fields below and each stream's queue
	streams []*stream
	closed  bool
	changed chan struct{} // wakes the merge loop when a stream changes
}

func newMerger(out Output, hold time.Duration, now func() time.Time) *merger {
	return &merger{out: out, maxDelay: hold, now: now, changed: make(chan struct{}, 1)}
}

// stream is one instance's input to a merger. It must only be written to by a single goroutine.
type stream struct {
	Splitter
	merger   *merger
	ctx      context.Context // Canceling ctx unblocks a writer that is waiting for space in the queue.
	instance *api.Allocation
	gap      func()        // gap is called if the node deleted log lines while the stream was disconnected.
	notFull  chan struct{} // signaled when a line is removed from the queue

	// Only the writing goroutine uses these fields.
	seen     bool      // at least one line has arrived
	untimed  bool      // at least one line had no timestamp
	last     time.Time // timestamp of the latest line
	repeated int       // number of lines received with the latest timestamp
	skip     int       // number of duplicate lines to skip after reconnecting

	late     []time.Time // timestamps of older lines that arrived after the latest one
	skipLate []time.Time // late lines that may be sent again after reconnecting

	queue []queuedLine // guarded by merger.mu
	bytes int          // queue size in bytes
	order time.Time    // order is the sort key of the last queued line. It never decreases.
	ended bool
}

// queuedLine is a line queued for output.
type queuedLine struct {
	Line
	order   time.Time // sort key
	arrived time.Time
}

// open adds an instance's stream. Lines with equal timestamps are written in the order in which their streams were
// opened.
func (m *merger) open(ctx context.Context, instance *api.Allocation) *stream {
	s := &stream{merger: m, ctx: ctx, instance: instance, notFull: make(chan struct{}, 1)}
	s.OnLine = s.enqueue
	m.mu.Lock()
	defer m.mu.Unlock()
	m.streams = append(m.streams, s)
	return s
}

func (m *merger) signal() {
	select {
	case m.changed <- struct{}{}:
	default:
	}
}

// finish tells the merger that no more streams will be opened.
func (m *merger) finish() {
	m.mu.Lock()
	m.closed = true
	m.mu.Unlock()
	m.signal()
}

// run writes the merged lines. It returns once m.finish has been called and all streams are drained. It returns early
// if ctx is canceled or a write fails.
func (m *merger) run(ctx context.Context) error {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		line, wait, done := m.next(m.now())
		switch {
		case done:
			return nil
		case line != nil:
			if err := m.out.Line(line.Line); err != nil {
				return err
			}
			continue
		case wait > 0:
			timer.Reset(wait)
		default:
			timer.Stop()
		}
		if err := m.out.Flush(); err != nil {
			return err
		}
		select {
		case <-m.changed:
		case <-timer.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// next dequeues the next line to write. If no line is ready, it returns the delay before the next attempt. A zero delay
// means that the caller should block until a stream changes.
func (m *merger) next(now time.Time) (line *queuedLine, wait time.Duration, done bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.streams = slices.DeleteFunc(m.streams, func(s *stream) bool { return s.ended && len(s.queue) == 0 })
	var first *stream
	allHaveLines, anyFull := true, false
	oldest := now
	for _, s := range m.streams {
		if len(s.queue) == 0 {
			allHaveLines = false
			continue
		}
		if first == nil || s.queue[0].order.Before(first.queue[0].order) {
			first = s
		}
		anyFull = anyFull || s.full()
		if s.queue[0].arrived.Before(oldest) {
			oldest = s.queue[0].arrived
		}
	}
	if first == nil {
		return nil, 0, m.closed && len(m.streams) == 0
	}
	// A stream without a queued line may still deliver an earlier one. A full queue can't wait for that.
	awaitOthers := !allHaveLines && !anyFull
	if waited := now.Sub(oldest); awaitOthers && waited < m.maxDelay {
		return nil, m.maxDelay - waited, false
	}
	l := first.queue[0]
	first.queue[0] = queuedLine{}
	first.queue = first.queue[1:]
	first.bytes -= len(l.Text)
	select {
	case first.notFull <- struct{}{}:
	default:
	}
	return &l, 0, false
}

// full reports whether the queue is full. The caller must hold merger.mu.
func (s *stream) full() bool { return s.bytes >= mergeBuffer || len(s.queue) >= mergeLines }

// enqueue adds a line to the queue. It blocks while the queue is full.
func (s *stream) enqueue(line []byte, omitted int) error {
	at, text := api.CutLogTime(string(line))
	if len(s.skipLate) > 0 && at.Equal(s.skipLate[0]) {
		s.skipLate = s.skipLate[1:]
		return nil
	}
	if s.skip > 0 && at.Equal(s.last) {
		s.skip--
		return nil
	}
	nothingResent := s.skip > 0 && s.skip == s.repeated
	if nothingResent && at.After(s.last) {
		// After a reconnect, the node should resend the last lines we received. If the node doesn't resend them, those
		// lines have been deleted, and later lines may be missing too.
		s.gap()
	}
	s.seen = true
	s.skip = 0
	if at.IsZero() {
		s.untimed = true
	}
	s.advance(at)
	for {
		s.merger.mu.Lock()
		if !s.full() {
			if at.After(s.order) {
				s.order = at
			}
			s.queue = append(s.queue, queuedLine{
				Line:    Line{Instance: s.instance, Time: at, Text: text, Omitted: omitted},
				order:   s.order,
				arrived: s.merger.now(),
			})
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

// advance records where to resume. Docker reads stdout and stderr concurrently, so a line can be slightly older than
// the previous line. Resuming from the older timestamp would repeat the previous line.
func (s *stream) advance(at time.Time) {
	s.skipLate = nil
	switch {
	case at.Equal(s.last):
		s.repeated++
	case at.Before(s.last) && s.last.Sub(at) < time.Second:
		s.late = append(s.late, at)
	default:
		s.last, s.repeated = at, 1
		s.late = nil
	}
}

// resume returns a request that picks up after the last line received. The second result is false if the lines have no
// timestamps, in which case some may be skipped.
func (s *stream) resume(r api.LogRequest) (next api.LogRequest, lossless bool) {
	s.discard() // the partial line will be sent again
	switch {
	case s.untimed:
		r.Tail = 0
		return r, false
	case s.seen:
		r.Tail = -1
		r.Since = s.last
		s.skip = s.repeated
		s.skipLate = s.late
	}
	return r, true
}

// Close marks the end of the instance's log.
func (s *stream) Close() error {
	err := s.Splitter.Close()
	s.merger.mu.Lock()
	s.ended = true
	s.merger.mu.Unlock()
	s.merger.signal()
	return err
}
