package docker

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/docker/docker/api/types/container"

	"cube/client/driver"
	"cube/client/driver/transcript"
	"cube/internal/lib/backoff"
)

// Docker's follow mode silently skips log files if the reader falls behind, so the driver polls the tail of the log
// instead. A single response never has gaps. As long as each response overlaps the previous one, we know that no output
// was missed.
const (
	minLogPoll = 25 * time.Millisecond  // poll interval while the container is producing output
	maxLogPoll = 250 * time.Millisecond // poll interval while there is no new output
	// maxShippingPoll replaces maxLogPoll for log shipping, which continuously follows every container on the node.
	maxShippingPoll = time.Second
	// minLogWindow is how many extra records to request beyond the expected number.
	minLogWindow = 4
	// logEndWait is how long to wait for the engine to report the container's exit after a read fails.
	logEndWait = 5 * time.Second
)

// follow streams the container's output, starting at the cursor, until the container exits.
func (d *Driver) follow(
	ctx context.Context, h driver.Handle, cursor *logCursor, maxPause time.Duration, fn func(transcript.Record) error,
) error {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	defer func() { cancel(); <-ended }()
	// The container is removed shortly after it exits. Open the log as soon as the container stops so that a slow
	// reader can still get the remaining output.
	var final logSource
	var waitErr error
	go func() {
		defer close(ended)
		waitErr = d.await(ctx, h.Data, container.WaitConditionNotRunning)
		var err error
		final, err = d.openLog(ctx, h.Data, container.LogsOptions{Tail: "all"})
		if err != nil {
			final = func(fn func(transcript.Record) error) error { return d.archive.ReadRun(h.Key, fn) }
		}
	}()
	pause := minLogPoll
	expected := 0
	for {
		last := false
		select {
		case <-ended:
			last = true
		case <-time.After(pause):
		}
		before := cursor.records
		err := d.pollLog(ctx, h.Data, cursor, expected, fn)
		if err != nil {
			select {
			case <-ended: // reads can fail in various ways while the container is being removed
				if waitErr == nil {
					return cursor.resume(final, true, fn)
				}
			case <-time.After(logEndWait):
			}
			return err
		}
		if last {
			return waitErr
		}
		expected = cursor.records - before
		pause = backoff.Next(minLogPoll, maxPause, pause)
		if expected > 0 {
			pause = minLogPoll
		}
	}
}

// pollLog forwards the records that come after the cursor. The caller provides an estimate of the number of new
// records.
func (d *Driver) pollLog(
	ctx context.Context, id string, cursor *logCursor, expected int, fn func(transcript.Record) error,
) error {
	window := minLogWindow + cursor.after + expected
	if !cursor.line.Whole() {
		window = allRecords
	}
	for {
		tail := func(each func(transcript.Record) error) error {
			return d.read(ctx, id, container.LogsOptions{Tail: lastRecords(window)}, each)
		}
		err := cursor.resume(tail, window >= allRecords, fn)
		if !errors.Is(err, errPastCursor) {
			return err
		}
		window *= 2
	}
}

// logCursor is a position in a container's log. A timestamp alone is not enough, because the records that make up a
// long line share a timestamp, and stdout and stderr can be interleaved out of order.
type logCursor struct {
	line    transcript.Record // last record that ended with a newline; zero if none
	after   int               // number of records read since the last complete line
	latest  time.Time         // upper bound on the timestamps of records before the cursor
	records int               // number of records before the cursor
}

func (c *logCursor) isAt(r transcript.Record) bool {
	return r.At.Equal(c.line.At) && r.Stream == c.line.Stream && bytes.Equal(r.Text, c.line.Text)
}

// advance moves the cursor past the next record.
func (c *logCursor) advance(r transcript.Record) {
	c.records++
	c.after++
	if r.At.After(c.latest) {
		c.latest = r.At
	}
	if r.Whole() && !c.isAt(r) {
		r.Text = append(c.line.Text[:0], r.Text...)
		c.line = r
		c.after = 0
	}
}

var errPastCursor = errors.New("first log record is past the cursor")

// resume reads records from the source and calls fn for each one that comes after the cursor. If the source starts past
// the cursor, some records are missing, and errPastCursor is returned. However, if the "complete" flag is set, the
// source holds the entire remaining log and the missing records can't be recovered. In that case, resume emits a gap
// record instead.
func (c *logCursor) resume(source logSource, complete bool, fn func(transcript.Record) error) error {
	found := !c.line.Whole()
	skip := c.after
	err := source(func(r transcript.Record) error {
		isNew := r.At.After(c.latest)
		switch {
		case !found && !isNew:
			found = c.isAt(r)
			return nil
		case !found && !complete:
			return errPastCursor
		case !found, skip > 0 && isNew:
			*c = logCursor{records: c.records}
			found = true
			skip = 0
			if err := fn(transcript.Record{Stream: transcript.Gap}); err != nil {
				return err
			}
		case skip > 0:
			skip--
			return nil
		}
		c.advance(r)
		return fn(r)
	})
	if err != nil {
		return err
	}
	if !found && !complete {
		return errPastCursor
	}
	return nil
}
