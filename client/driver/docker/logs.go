package docker

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/pkg/stdcopy"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/transcript"
	"cube/internal/lib/background"
)

// keepLines limits how many lines are read from a container before it is removed. The engine can limit its output by
// lines, but not by bytes.
const keepLines = 10000

// Requests for allRecords or more records fetch the entire log. A log of the default size never holds
// this many records.
const allRecords = 1 << 19

// Logs streams an allocation's output; see driver.Driver. If r.Follow is set, it follows the newest container until
// that container exits. Containers started afterward are not included.
func (d *Driver) Logs(ctx context.Context, allocation api.ID, r api.LogRequest) (io.ReadCloser, error) {
	if err := d.negotiate(ctx); err != nil {
		return nil, err
	}
	containers, err := d.runs(ctx, allocation, r.Part)
	if err != nil {
		return nil, err
	}
	if _, ok := d.archive.Dir(allocation); !ok && len(containers) == 0 {
		return nil, api.Errorf(api.CodeNotFound, "no logs for allocation %s on this node", d.text.Format(allocation))
	}
	containers = slices.DeleteFunc(containers, func(s container.Summary) bool {
		h, _ := d.handle(s.ID, s.Labels)
		return !r.Runs.Contains(h.Key.Run())
	})
	return background.Pipe(ctx, func(ctx context.Context, w *io.PipeWriter) error {
		return d.writeLogs(ctx, w, allocation, containers, r)
	}), nil
}

// runs returns the containers for an allocation's main task, or for the named sidecar or hook, oldest first.
func (d *Driver) runs(ctx context.Context, allocation api.ID, part string) ([]container.Summary, error) {
	all, err := d.list(ctx, filters.Arg("label", labelAlloc+"="+d.text.Format(allocation)))
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(s container.Summary) bool { return s.Labels[labelPart] != part })
	number := func(s container.Summary, label string) int64 {
		n, err := strconv.ParseInt(s.Labels[label], 10, 64)
		if err != nil && s.Labels[label] != "" {
			return math.MaxInt64
		}
		return n
	}
	slices.SortStableFunc(all, func(a, b container.Summary) int {
		return cmp.Or(cmp.Compare(number(a, labelRun), number(b, labelRun)),
			cmp.Compare(number(a, labelRestarts), number(b, labelRestarts)))
	})
	return all, nil
}

func (d *Driver) writeLogs(
	ctx context.Context, w io.Writer, allocation api.ID, containers []container.Summary, r api.LogRequest,
) error {
	resp := transcript.NewResponse(w, r)
	defer resp.UseBudget(ctx)()
	maxPause := maxLogPoll
	if r.Records {
		maxPause = maxShippingPoll
	}
	existing := make([]driver.Key, len(containers))
	for i, s := range containers {
		h, _ := d.handle(s.ID, s.Labels)
		existing[i] = h.Key
	}
	if err := d.archive.WriteKept(allocation, r.Part, resp, existing...); err != nil {
		return err
	}
	for i, s := range containers {
		cursor, err := d.history(ctx, s.ID, r, resp.Add)
		removed := isRemoved(err)
		if removed {
			err = d.archive.ReadRun(existing[i], resp.Add)
		}
		if err != nil {
			return fmt.Errorf("failed to read logs from container %.12s: %w", s.ID, err)
		}
		isCurrentRun := i == len(containers)-1 && !removed
		if r.Follow && isCurrentRun {
			if err := resp.EndHistory(); err != nil {
				return err
			}
			h := driver.Handle{Key: existing[i], Data: s.ID}
			if err := d.follow(ctx, h, cursor, maxPause, resp.Add); err != nil {
				return err
			}
		}
		if err := resp.EndRun(); err != nil {
			return err
		}
	}
	return resp.EndHistory()
}

// isRemoved reports whether err means that the log is unavailable due to container removal. In that case, the tail of
// the output has already been saved.
func isRemoved(err error) bool { return isNotFound(err) || errdefs.IsConflict(err) }

// lastRecords formats n as the engine's tail option. n counts records rather than lines, since the engine splits long
// lines into 16 KiB records.
func lastRecords(n int) string {
	if n >= allRecords {
		return "all"
	}
	return strconv.Itoa(n)
}

// since formats a time for the engine. A zero time becomes "", which selects all lines.
func since(at time.Time) string {
	if at.IsZero() {
		return ""
	}
	return fmt.Sprintf("%d.%09d", at.Unix(), at.Nanosecond())
}

// history reads the container's output so far, limited to the last r.Tail lines if r.Tail is set. It returns the
// position from which to continue when following the log.
func (d *Driver) history(
	ctx context.Context, id string, r api.LogRequest, fn func(transcript.Record) error,
) (*logCursor, error) {
	cursor := &logCursor{}
	if r.Tail < 0 {
		return cursor, d.read(ctx, id, container.LogsOptions{Tail: "all", Since: since(r.Since)},
			func(record transcript.Record) error {
				cursor.advance(record)
				return fn(record)
			})
	}
	// Docker's tail option counts records from both streams, and a line can span several records. Keep widening the
	// window until we have enough lines. Read two extra lines because the first one in each stream may be truncated.
	need := min(r.Tail, allRecords) + 2
	for window := 2 * need; ; window *= 8 {
		*cursor = logCursor{}
		tail := transcript.LastLines(r.Tail)
		var records, lines int
		err := d.read(ctx, id, container.LogsOptions{Tail: lastRecords(window), Since: since(r.Since)},
			func(record transcript.Record) error {
				cursor.advance(record)
				records++
				if transcript.Wanted(r, record.Stream) {
					lines += bytes.Count(record.Text, []byte("\n"))
					tail.Add(record)
				}
				return nil
			})
		if err != nil {
			return nil, err
		}
		mayHaveOlder := window < allRecords && records >= window
		if lines < need && mayHaveOlder {
			continue
		}
		for _, record := range tail.Records() {
			if err := fn(record); err != nil {
				return nil, err
			}
		}
		return cursor, nil
	}
}

// keepOutput saves the tail of a container's output so that Logs can serve it after the container is removed.
func (d *Driver) keepOutput(ctx context.Context, h driver.Handle) error {
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	tail := transcript.LastBytes(transcript.KeepBytes)
	records := 0
	err := d.read(ctx, h.Data, container.LogsOptions{Tail: strconv.Itoa(keepLines)},
		func(record transcript.Record) error {
			records++
			tail.Add(record)
			return nil
		})
	if err != nil {
		return err
	}
	if records >= keepLines {
		tail.Add(transcript.Record{Stream: transcript.Gap})
	}
	return d.archive.Keep(h.Key, tail)
}

// read calls fn for each record in the container's output. A record's text is valid only until fn returns.
func (d *Driver) read(
	ctx context.Context, id string, o container.LogsOptions, fn func(transcript.Record) error,
) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	read, err := d.openLog(ctx, id, o)
	if err != nil {
		return err
	}
	return read(fn)
}

// logSource iterates over log records, calling the given function for each one.
type logSource func(func(transcript.Record) error) error

// openLog asks the engine to open the container's log files, which stay open until ctx is done. The returned source can
// be read only once.
func (d *Driver) openLog(ctx context.Context, id string, o container.LogsOptions) (logSource, error) {
	o.ShowStdout = true
	o.ShowStderr = true
	o.Timestamps = true
	stream, opened, cancel := d.withStartTimeout(ctx)
	body, err := d.engine().ContainerLogs(stream, id, o)
	opened()
	if err != nil {
		cancel()
		return nil, err
	}
	context.AfterFunc(ctx, func() { body.Close() })
	return func(fn func(transcript.Record) error) error {
		err := copyLog(body, fn)
		return cmp.Or(ctx.Err(), err)
	}, nil
}

// copyLog parses the engine's response. That normally consists of frames, whose first byte is a stream number. For a
// container with a terminal, it has no frames, and starts with a timestamp.
func copyLog(body io.Reader, fn func(transcript.Record) error) error {
	r, stdout := bufio.NewReader(body), frames{transcript.Stdout, fn}
	first, err := r.Peek(1)
	switch {
	case err == io.EOF:
		return nil
	case err != nil:
		return err
	case first[0] <= byte(stdcopy.Systemerr):
		_, err := stdcopy.StdCopy(stdout, frames{transcript.Stderr, fn}, r)
		return err
	}
	records := bufio.NewScanner(r)
	records.Split(splitTerminalLog)
	for records.Scan() {
		record := bytes.Replace(records.Bytes(), []byte("\r\n"), []byte("\n"), 1)
		if _, err := stdout.Write(record); err != nil {
			return err
		}
	}
	return records.Err()
}

// splitTerminalLog is a bufio.SplitFunc. The engine cuts a long line into records that all have the same timestamp.
func splitTerminalLog(data []byte, atEOF bool) (advance int, record []byte, _ error) {
	end := bytes.IndexByte(data, '\n') + 1
	line := data[:cmp.Or(end, len(data))]
	if stamp := bytes.IndexByte(line, ' ') + 1; stamp > 0 {
		if next := bytes.Index(line[stamp:], line[:stamp]); next >= 0 {
			end = stamp + next
		}
	}
	cannotGrow := atEOF || len(data) >= bufio.MaxScanTokenSize
	if end == 0 && cannotGrow {
		end = len(data)
	}
	if end == 0 {
		return 0, nil, nil
	}
	return end, data[:end], nil
}

// frames parses a single log stream from the engine. Each call to Write receives a timestamp, a space, and a complete
// or partial line.
type frames struct {
	stream transcript.Stream
	each   func(transcript.Record) error
}

func (f frames) Write(p []byte) (int, error) {
	stamp, text, _ := strings.Cut(string(p), " ")
	at, err := time.Parse(time.RFC3339Nano, stamp)
	if err != nil {
		at, text = time.Time{}, string(p)
	}
	if err := transcript.Split(f.stream, at, []byte(text), f.each); err != nil {
		return 0, err
	}
	return len(p), nil
}
