package client

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"

	"cube/api"
	"cube/api/attach"
	"cube/client/driver"
	"cube/internal/lib/share"
)

// maxExecs limits the number of concurrent exec sessions on a node. Each one uses a few hundred KiB of memory and
// several connections.
const maxExecs = 64

// streams tracks the exec commands and data transfers running over the current session. Closing the session would
// interrupt them.
type streams struct {
	execs     share.Pool     // exec sessions, by namespace
	sends     share.Pool     // outgoing transfers, by namespace
	backups   share.Pool     // by volume
	logBytes  share.Pool     // see transcript.WithBudget
	transfers atomic.Int32   // data transfers in either direction
	running   sync.WaitGroup // tracks the goroutines for exec sessions and outgoing transfers
}

// active reports whether any stream is open. The node won't switch servers voluntarily while this is the case.
func (s *streams) active() bool { return s.execs.Total() > 0 || s.transfers.Load() > 0 }

// Exec runs a command in an instance on this node; see api.Allocations.
func (c *Client) Exec(ctx context.Context, allocation api.ID, r api.ExecRequest) (io.ReadWriteCloser, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	if r.Fresh {
		return c.serveExec(ctx, c.holderOf(ctx, allocation), &r,
			func(ctx context.Context, request *driver.ExecRequest) (int, error) {
				return c.runConsole(ctx, allocation, request)
			})
	}
	v, err := c.runner.view(ctx, allocation, r.Part)
	switch {
	case err != nil:
		return nil, err
	case v.driver == nil:
		return nil, api.Errorf(api.CodeUnavailable, "the driver for allocation %s is not enabled on node %s", v.id,
			c.cfg.Name)
	case v.instance == driver.Handle{} && r.Part != "":
		return nil, api.Errorf(api.CodeConflict, "%s in allocation %.8s is not running on node %s", r.Part, v.id,
			c.cfg.Name)
	case v.instance == driver.Handle{}:
		return nil, api.Errorf(api.CodeConflict, "allocation %.8s is not running on node %s", v.id, c.cfg.Name)
	}
	return c.serveExec(ctx, v.namespace, &r, func(ctx context.Context, request *driver.ExecRequest) (int, error) {
		v.awaitResume(ctx)
		switch {
		case r.Port != 0:
			return 0, v.forwardPort(ctx, r.Port, request)
		case r.Copy != nil:
			return v.copyFiles(ctx, *r.Copy, request)
		}
		return v.driver.Exec(ctx, v.instance, request)
	})
}

// serveExec starts a session in which run executes the command, and returns the user's end of it.
func (c *Client) serveExec(ctx context.Context, namespace string, r *api.ExecRequest,
	run func(context.Context, *driver.ExecRequest) (int, error)) (io.ReadWriteCloser, error) {
	if !c.streams.execs.Take(namespace, 1, share.Soft(maxExecs)) {
		return nil, api.Errorf(api.CodeBusy,
			"node %s has reached its limit of %d 'cube task exec' sessions: close one and try again",
			c.cfg.Name, maxExecs)
	}
	remote, local := net.Pipe()
	c.streams.running.Go(func() {
		defer c.streams.execs.Release(namespace, 1)
		attach.Serve(ctx, local, func(ctx context.Context, command *attach.Command) (int, error) {
			return run(ctx, execRequest(r, command))
		})
	})
	return remote, nil
}

func execRequest(r *api.ExecRequest, command *attach.Command) *driver.ExecRequest {
	out := &driver.ExecRequest{
		Command: r.Command, Env: r.Env, WorkDir: r.WorkDir, TTY: r.TTY, Size: r.Size,
		Stdout: command.Stdout, Stderr: command.Stderr, Resize: command.Resize, Signals: command.Signals,
	}
	if r.Stdin || r.Port != 0 || r.Copy != nil && r.Copy.In {
		out.Stdin = command.Stdin
	}
	return out
}
