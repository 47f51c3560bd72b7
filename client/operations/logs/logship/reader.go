package logship

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"strings"
	"time"
	"unicode/utf8"

	"cube/api"
	"cube/client/driver/transcript"
	"cube/internal/lib/share"
	"cube/internal/lib/signal"
)

// maxLine is the size in bytes at which lines are split. It bounds a reader's memory, and is well below Loki's default
// limit of 256 KB.
const maxLine = 64 << 10

// stream is an index into position.Marks.
type stream uint8

const (
	stdout stream = iota
	stderr
)

func (s stream) String() string { return [...]string{"stdout", "stderr"}[s] }

// line is a line of output without its line ending.
type line struct {
	labels *Labels
	stream stream
	at     time.Time
	text   string
}

// entry is an item in the sender's queue.
type entry struct {
	line     // labels is nil if the entry only advances the position
	source   *source
	position position // the source's position once the entry has been delivered
}

// size approximates the number of bytes that an entry needs, both in memory and in a request.
func (e entry) size() int { return len(e.text) + lineOverhead }

// errSkippedNewLines means that the reader has skipped lines in search of a mark that is no longer in the log. Logs
// lose their oldest lines first, so the skipped lines are new. They only looked old because the clock was set back.
var errSkippedNewLines = errors.New("the log must be read again")

// reader copies a source's lines to the queue.
type reader struct {
	*Shipper
	source   *source
	position position // the last line that was queued
	deleted  [2]mark  // for each stream, a mark that is known not to be in the log

	// The remaining fields are reset each time the log is opened.
	labels  *Labels
	streams [2]streamState
	gap     bool // lines may be missing before the next new line
}

type streamState struct {
	partial  []byte    // the start of a line whose end has not been read yet
	at       time.Time // when the current line began; zero between lines
	last     mark
	skipped  bool // lines were skipped in search of the last line that was queued
	caughtUp bool // the reader has passed the lines that were queued earlier
}

// run reads until the logs of all started runs are exhausted or ctx is done.
func (r *reader) run(ctx context.Context) {
	failures := 0
	for ctx.Err() == nil {
		before, ok := r.nextRuns()
		if !ok {
			return
		}
		from := r.position
		err := r.read(ctx, before)
		if r.position != from {
			failures = 0
		}
		if err == nil || errors.Is(err, errSkippedNewLines) || ctx.Err() != nil {
			continue
		}
		if failures == 0 {
			r.log.Warn("failed to read logs for shipping, retrying", "allocation", r.labels.Instance, "error", err)
		}
		signal.Pause(ctx, retryDelay(failures))
		failures++
	}
}

// nextRuns publishes the reader's progress and returns the exclusive upper bound of the runs to read next. If no runs
// are left, it returns false, and Track will start a new reader for the next run.
func (r *reader) nextRuns() (before uint64, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.source.queued = r.position
	r.labels = r.source.labels
	if r.position.Run >= r.source.started {
		r.source.cancel = nil
		return 0, false
	}
	return r.source.started, true
}

// read queues new lines from all runs up to, but not including, the given run number. It returns nil once the last of
// these runs has exited.
func (r *reader) read(ctx context.Context, before uint64) error {
	request := api.LogRequest{Tail: -1, Records: true, Part: r.source.part,
		Runs: &api.LogRuns{From: r.position.Run, Before: before, Resumed: true}}
	if err := r.checkFutureMarks(ctx, request); err != nil {
		return err
	}
	for s, m := range r.position.Marks {
		r.streams[s] = streamState{caughtUp: m == mark{} || m == r.deleted[s]}
	}
	// When resuming, assume that lines were lost to log rotation until we find the last queued line.
	r.gap = r.position.Marks != [2]mark{}
	request.Follow = true
	if err := r.eachRecord(ctx, request, r.addRecord); err != nil {
		return err
	}
	// Both searches must end before the next attempt.
	stdoutErr := r.endSearch(stdout)
	stderrErr := r.endSearch(stderr)
	if err := cmp.Or(stdoutErr, stderrErr); err != nil {
		return err
	}
	if err := r.reportGap(ctx, time.Now()); err != nil {
		return err
	}
	r.position = position{Run: before}
	return r.enqueue(ctx, line{})
}

// checkFutureMarks finds out whether marks with a timestamp in the future are still in the log. Otherwise, the reader
// would skip new lines until the clock has caught up. This takes an extra pass over the log, so other marks aren't
// checked.
func (r *reader) checkFutureMarks(ctx context.Context, request api.LogRequest) error {
	marks := r.position.Marks
	if max(marks[stdout].Time, marks[stderr].Time) <= time.Now().UnixNano() {
		return nil
	}
	deleted := marks
	err := r.eachRecord(ctx, request, func(_ context.Context, record transcript.Record) error {
		if s := streamOf(record); record.At.UnixNano() == marks[s].Time {
			deleted[s] = r.deleted[s]
		}
		return nil
	})
	if err == nil {
		r.deleted = deleted
	}
	return err
}

func (r *reader) eachRecord(
	ctx context.Context, request api.LogRequest, fn func(context.Context, transcript.Record) error,
) error {
	log, err := r.source.driver.Logs(ctx, r.source.allocation, request)
	if err != nil {
		return ignoreNotFound(err)
	}
	defer log.Close()
	records := transcript.NewReader(log)
	for {
		record, err := records.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return ignoreNotFound(err)
		}
		if err := fn(ctx, record); err != nil {
			return err
		}
	}
}

// ignoreNotFound treats a missing log as empty. An instance that failed to start has no log.
func ignoreNotFound(err error) error {
	if api.CodeOf(err) == api.CodeNotFound {
		return nil
	}
	return err
}

func streamOf(record transcript.Record) stream {
	if record.Stream == transcript.Stderr {
		return stderr
	}
	return stdout
}

// addRecord joins records into lines. The result doesn't depend on where the driver has split a line, because the
// records of a running container differ from those in its archive.
func (r *reader) addRecord(ctx context.Context, record transcript.Record) error {
	if record.Stream == transcript.Gap {
		r.gap = true
		return nil
	}
	s := streamOf(record)
	state := &r.streams[s]
	if state.at.IsZero() {
		state.at = record.At
	}
	state.partial = append(state.partial, bytes.TrimSuffix(record.Text, []byte("\n"))...)
	for len(state.partial) > maxLine {
		first, rest := cutText(string(state.partial), maxLine)
		state.partial = append(state.partial[:0], rest...)
		if err := r.addLine(ctx, s, first); err != nil {
			return err
		}
	}
	if !record.Whole() {
		return nil
	}
	err := r.addLine(ctx, s, strings.TrimSuffix(string(state.partial), "\r"))
	state.partial = state.partial[:0]
	state.at = time.Time{}
	return err
}

// cutText splits text after at most limit bytes, without breaking a UTF-8 sequence.
func cutText(text string, limit int) (first, rest string) {
	if len(text) <= limit {
		return text, ""
	}
	for end := limit; end > limit-utf8.UTFMax; end-- {
		if utf8.RuneStart(text[end]) {
			return text[:end], text[end:]
		}
	}
	return text[:limit], text[limit:]
}

// addLine queues a line, unless it was queued before the log was reopened.
func (r *reader) addLine(ctx context.Context, s stream, text string) error {
	state := &r.streams[s]
	if state.at.IsZero() { // Without a timestamp, the line can't be deduplicated, so it may be sent twice.
		return r.enqueue(ctx, line{r.labels, s, time.Now(), text})
	}
	state.last = state.last.next(state.at.UnixNano(), text)
	if !state.caughtUp && !state.last.after(r.position.Marks[s]) {
		state.skipped = true
		state.caughtUp = state.last == r.position.Marks[s]
		if state.caughtUp && state.last.Time == max(r.position.Marks[stdout].Time, r.position.Marks[stderr].Time) {
			r.gap = false
		}
		return nil
	}
	if err := r.endSearch(s); err != nil {
		return err
	}
	if err := r.reportGap(ctx, state.at); err != nil {
		return err
	}
	r.position.Marks[s] = state.last
	// Make the timestamps unique. Receivers sort by time, and Loki drops identical lines with the same timestamp.
	return r.enqueue(ctx, line{r.labels, s, state.at.Add(time.Duration(state.last.Count - 1)), text})
}

// endSearch stops looking for a stream's mark. From now on, no lines are skipped, even if the clock jumps backward.
func (r *reader) endSearch(s stream) error {
	state := &r.streams[s]
	if state.skipped && !state.caughtUp {
		r.deleted[s] = r.position.Marks[s]
		return errSkippedNewLines
	}
	state.caughtUp = true
	return nil
}

// reportGap records the pending gap, if any, and inserts a gap marker into the shipped log.
func (r *reader) reportGap(ctx context.Context, at time.Time) error {
	if !r.gap {
		return nil
	}
	r.gap = false
	r.status.addGap()
	return r.enqueue(ctx, line{r.labels, stderr, at.Add(-1), strings.TrimSuffix(api.LogGap, "\n")})
}

func (r *reader) enqueue(ctx context.Context, l line) error {
	if err := r.waitForJob(ctx, r.source.job); err != nil {
		return err
	}
	// Only one reader of each namespace waits for the queue, so namespaces take turns however many readers they have.
	namespace := r.source.job.root()
	if err := r.turns.Wait(ctx, namespace, share.Each(1)); err != nil {
		return err
	}
	defer r.turns.Release(namespace, 1)
	if err := r.waitForBacklogs(ctx, namespace); err != nil {
		return err
	}
	select {
	case r.queue <- entry{l, r.source, r.position}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
