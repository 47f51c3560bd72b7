package client

import (
	"context"
	"io"
	"sync"

	"cube/api"
	"cube/client/driver"
)

// Logs streams the output of an allocation on this node, whether it is running or has finished. With Follow, the stream
// continues with the next instance after a restart, until the allocation is terminal. The caller must close the stream.
// Logs returns CodeNotFound if the allocation is not on this node.
func (c *Client) Logs(ctx context.Context, allocation api.ID, r api.LogRequest) (io.ReadCloser, error) {
	v, err := c.runner.view(ctx, allocation, r.Part)
	if err != nil {
		return nil, err
	}
	if v.driver == nil {
		return nil, api.Errorf(api.CodeUnavailable, "the driver of allocation %s is not enabled on node %s", v.id,
			c.cfg.Name)
	}
	if !r.Follow {
		return v.driver.Logs(ctx, allocation, r)
	}
	ctx, cancel := context.WithCancel(ctx)
	f := &logFollower{c: c, ctx: ctx, cancel: cancel, id: allocation, request: r}
	if err := f.open(v); err != nil {
		cancel()
		return nil, err
	}
	return f, nil
}

// logFollower follows an allocation's logs across restarts. A driver's stream ends when its instance exits, and the
// next stream replays the retained output. To avoid duplicates, the follower records the size of that output before the
// next instance starts and skips that many bytes.
type logFollower struct {
	c       *Client
	ctx     context.Context // done when the caller's context is done or after Close
	cancel  context.CancelFunc
	id      api.ID
	request api.LogRequest

	// These fields are only used by Read.
	started int64 // start time of the instance being followed
	seen    int64 // bytes of retained output already read; -1 if unknown

	mu      sync.Mutex // guards current
	current io.ReadCloser
}

func (f *logFollower) open(v view) error {
	stream, err := v.driver.Logs(f.ctx, f.id, f.request)
	if err != nil {
		return err
	}
	f.mu.Lock()
	if f.current != nil {
		_ = f.current.Close()
	}
	f.current = stream
	f.mu.Unlock()
	f.started = v.started
	return nil
}

// Read reads the output of the current instance. At the end, it waits for the next instance.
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
	f.seen = -1
	for {
		v, err := f.c.runner.view(f.ctx, f.id, f.request.Part)
		switch {
		case api.CodeOf(err) == api.CodeNotFound:
			return io.EOF
		case err != nil:
			return err
		case v.started != f.started && v.driver != nil:
			return f.reopen(v)
		case v.terminal:
			return io.EOF
		case v.restarting && f.seen < 0 && v.driver != nil:
			f.seen = f.keptBytes(v.driver)
		}
		select {
		case <-v.changed:
		case <-f.ctx.Done():
			return f.ctx.Err()
		}
	}
}

// keptBytes returns how many bytes of the allocation's output the driver has kept, or -1 if that is unknown.
func (f *logFollower) keptBytes(d driver.Driver) int64 {
	r := f.request
	r.Tail, r.Follow = -1, false
	stream, err := d.Logs(f.ctx, f.id, r)
	if err != nil {
		return -1
	}
	defer stream.Close()
	n, err := io.Copy(io.Discard, stream)
	if err != nil {
		return -1
	}
	return n
}

// reopen opens the output again and skips the part that was already read. If the length of that part is unknown, reopen
// skips all existing output, which may include the first lines of the new instance.
func (f *logFollower) reopen(v view) error {
	f.request.Tail = 0
	if f.seen >= 0 {
		f.request.Tail = -1
	}
	if err := f.open(v); err != nil {
		return err
	}
	if f.seen > 0 {
		if _, err := io.CopyN(io.Discard, f.current, f.seen); err != nil && err != io.EOF {
			return err
		}
	}
	return nil
}

// Close ends the stream. It also unblocks Read.
func (f *logFollower) Close() error {
	f.cancel()
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.current.Close()
}
