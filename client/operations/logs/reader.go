// Package logs streams the output of instances to users. It tells package logstore what to keep, and package logship
// what to ship.
package logs

import (
	"context"
	"io"
	"sync"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/core/runner"
	"cube/client/core/state"
	"cube/client/driver"
	"cube/client/driver/transcript"
	"cube/internal/lib/share"
)

// Config holds what a Reader, a History and a Shipping need.
type Config struct {
	Runner   *runner.Handle
	NodeName string
	Dir      *state.Dir // nil if the client has no data directory
	Log      hclog.Logger
}

// Reader serves users' requests for logs. It is safe for concurrent use.
type Reader struct {
	cfg      Config
	logBytes share.ByRoot // see transcript.WithBudget
}

// NewReader returns a Reader.
func NewReader(cfg Config) *Reader { return &Reader{cfg: cfg} }

// Logs streams the output of an allocation on this node, whether it is running or has finished. If r.Follow is set, the
// stream continues across restarts until the allocation is terminal. The caller must close the stream. Logs returns
// CodeNotFound if the allocation is not on this node.
func (l *Reader) Logs(ctx context.Context, allocation api.ID, r api.LogRequest) (io.ReadCloser, error) {
	v, err := l.cfg.Runner.View(ctx, allocation, r.Part)
	if err != nil {
		return nil, err
	}
	if v.Driver == nil {
		return nil, api.Errorf(api.CodeUnavailable, "the driver for allocation %s is not enabled on node %s", v.ID,
			l.cfg.NodeName)
	}
	ctx = transcript.WithBudget(ctx, &l.logBytes, v.Namespace)
	if r.Run > 0 {
		r.Runs = runsOf(r)
	}
	if !r.Follow {
		return v.Driver.Logs(ctx, allocation, r)
	}
	ctx, cancel := context.WithCancel(ctx)
	r.Runs = &api.LogRuns{Before: v.NextRun}
	f := &logFollower{runner: l.cfg.Runner, ctx: ctx, cancel: cancel, id: allocation, request: r}
	if err := f.open(v); err != nil {
		cancel()
		return nil, err
	}
	return f, nil
}

// runsOf returns the runs that r.Run selects. A sidecar or hook can have several in one run of the instance.
func runsOf(r api.LogRequest) *api.LogRuns {
	if r.Part != "" {
		return &api.LogRuns{From: driver.Key{Of: r.Run - 1}.Run(), Before: driver.Key{Of: r.Run}.Run()}
	}
	return &api.LogRuns{From: driver.Key{Restarts: r.Run - 1}.Run(), Before: driver.Key{Restarts: r.Run}.Run()}
}

// logFollower follows an allocation's output across restarts. The driver's stream ends when the instance exits, at
// which point the follower opens a new stream for any subsequent runs.
type logFollower struct {
	runner  *runner.Handle
	ctx     context.Context // ctx is canceled when the follower is closed or the caller's context is done.
	cancel  context.CancelFunc
	id      api.ID
	request api.LogRequest // request for the current stream; only used by Read

	mu      sync.Mutex // guards current
	current io.ReadCloser
}

func (f *logFollower) open(v runner.View) error {
	stream, err := v.Driver.Logs(f.ctx, f.id, f.request)
	if err != nil {
		return err
	}
	f.mu.Lock()
	if f.current != nil {
		_ = f.current.Close()
	}
	f.current = stream
	f.mu.Unlock()
	return nil
}

// Read reads the current instance's output. At EOF, it waits for the next instance.
func (f *logFollower) Read(p []byte) (int, error) {
	for {
		f.mu.Lock()
		stream := f.current
		f.mu.Unlock()
		n, err := stream.Read(p)
		if n > 0 && err == io.EOF {
			return n, nil
		}
		if n > 0 || err != io.EOF {
			return n, err
		}
		if err := f.next(); err != nil {
			return 0, err
		}
	}
}

// next waits for the next instance and opens its output. It returns io.EOF if there will not be another instance.
func (f *logFollower) next() error {
	for {
		v, err := f.runner.View(f.ctx, f.id, f.request.Part)
		switch {
		case api.CodeOf(err) == api.CodeNotFound:
			return io.EOF
		case err != nil:
			return err
		case v.NextRun > f.request.Runs.Before && v.Driver != nil:
			f.request.Runs = &api.LogRuns{From: f.request.Runs.Before, Before: v.NextRun, Resumed: true}
			f.request.Tail = -1
			if err := f.open(v); api.CodeOf(err) != api.CodeNotFound {
				return err
			}
			return io.EOF // the allocation was deleted in the meantime
		case v.Terminal:
			return io.EOF
		}
		select {
		case <-v.Changed:
		case <-f.ctx.Done():
			return f.ctx.Err()
		}
	}
}

// Close closes the stream and unblocks any pending Read.
func (f *logFollower) Close() error {
	f.cancel()
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.current.Close()
}
