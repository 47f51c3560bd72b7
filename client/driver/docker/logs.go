package docker

import (
	"cmp"
	"context"
	"errors"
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
)

// keepLines limits how many lines are read from a container before it is removed. The engine can limit its output by
// lines, but not by bytes.
const keepLines = 10000

// Logs streams an allocation's output; see driver.Driver. With Follow, it follows the latest container until that
// container exits. Later containers are not included.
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
	return transcript.Pipe(ctx, func(ctx context.Context, w io.Writer) error {
		return d.writeLogs(ctx, w, allocation, containers, r)
	}), nil
}

// runs returns the containers of an allocation's main task, or of the named sidecar or hook, oldest first.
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
	slices.SortFunc(all, func(a, b container.Summary) int {
		return cmp.Or(cmp.Compare(number(a, labelRun), number(b, labelRun)),
			cmp.Compare(number(a, labelRestarts), number(b, labelRestarts)))
	})
	return all, nil
}

func (d *Driver) writeLogs(
	ctx context.Context, w io.Writer, allocation api.ID, containers []container.Summary, r api.LogRequest,
) error {
	resp := transcript.NewResponse(w, r)
	existing := make([]driver.Key, len(containers))
	for i, s := range containers {
		h, _ := d.handle(s.ID, s.Labels)
		existing[i] = h.Key
	}
	if err := d.archive.WriteKept(allocation, r.Part, resp, existing...); err != nil {
		return err
	}
	for i, s := range containers {
		last, err := d.history(ctx, s.ID, r, resp.Add)
		if isNotFound(err) || errdefs.IsConflict(err) { // being removed, so its output has already been saved
			err = d.archive.WriteRun(existing[i], resp)
		}
		if err != nil {
			return fmt.Errorf("failed to read the output of container %.12s: %w", s.ID, err)
		}
		if i == len(containers)-1 && r.Follow {
			if err := resp.EndHistory(); err != nil {
				return err
			}
			if err := d.follow(ctx, s.ID, last, resp.Add); err != nil && !isNotFound(err) {
				return err
			}
		}
		if err := resp.EndRun(); err != nil {
			return err
		}
	}
	return resp.EndHistory()
}

// follow streams a container's output after the given time until the container exits.
func (d *Driver) follow(ctx context.Context, id string, last time.Time, fn func(transcript.Record) error) error {
	return d.read(ctx, id, container.LogsOptions{Follow: true, Tail: "all", Since: since(last)},
		func(r transcript.Record) error {
			if !r.At.After(last) {
				return nil
			}
			return fn(r)
		})
}

// since formats a time for the engine. A zero time becomes "", which selects all lines.
func since(at time.Time) string {
	if at.IsZero() {
		return ""
	}
	return fmt.Sprintf("%d.%09d", at.Unix(), at.Nanosecond())
}

// history reads the output that a container has written so far. With r.Tail, it forwards at least that many lines. It
// returns the time of the latest line, so that follow can continue there.
func (d *Driver) history(
	ctx context.Context, id string, r api.LogRequest, fn func(transcript.Record) error,
) (last time.Time, err error) {
	if !r.Since.IsZero() {
		last = r.Since.Add(-1) // r.Since is inclusive, whereas last is exclusive
	}
	if r.Tail < 0 {
		err = d.read(ctx, id, container.LogsOptions{Tail: "all", Since: since(last)},
			func(record transcript.Record) error {
				last = later(last, record.At)
				return fn(record)
			})
		return last, err
	}
	// Docker's tail option counts stdout and stderr lines together. If only one stream was requested, keep increasing
	// the tail size until we have enough lines.
	for tail := 2*r.Tail + 1; ; tail *= 8 {
		o := container.LogsOptions{Tail: strconv.Itoa(tail), Since: since(last)}
		if tail >= keepLines {
			o.Tail = "all"
		}
		lines, both, wanted, end := transcript.LastLines(tail), 0, 0, last
		err := d.read(ctx, id, o, func(record transcript.Record) error {
			both, end = both+1, later(end, record.At)
			if transcript.Wanted(r, record.Stream) {
				wanted++
				lines.Add(record)
			}
			return nil
		})
		if err != nil {
			return last, err
		}
		if o.Tail != "all" && wanted < r.Tail && both >= tail {
			continue
		}
		for _, record := range lines.Records() {
			if err := fn(record); err != nil {
				return end, err
			}
		}
		return end, nil
	}
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// keepOutput saves the last part of a container's output for Logs, before the container is removed.
func (d *Driver) keepOutput(ctx context.Context, h driver.Handle) error {
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	tail := transcript.LastBytes(transcript.KeepBytes)
	err := d.read(ctx, h.Data, container.LogsOptions{Tail: strconv.Itoa(keepLines)},
		func(record transcript.Record) error {
			tail.Add(record)
			return nil
		})
	if err != nil {
		return err
	}
	return d.archive.Keep(h.Key, tail)
}

// read calls fn for every line of a container's output. The text is only valid during the call.
func (d *Driver) read(
	ctx context.Context, id string, o container.LogsOptions, fn func(transcript.Record) error,
) error {
	o.ShowStdout = true
	o.ShowStderr = true
	o.Timestamps = true
	stream, opened, cancel := d.withStartTimeout(ctx)
	defer cancel()
	body, err := d.engine.ContainerLogs(stream, id, o)
	opened()
	if err != nil {
		return err
	}
	defer body.Close()
	_, err = stdcopy.StdCopy(
		frames{transcript.Stdout, fn}, frames{transcript.Stderr, fn}, body,
	)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return nil // the container was removed in the meantime
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// frames parses one stream of the engine's log. Each Write gets a timestamp, a space, and a complete or partial line.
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
