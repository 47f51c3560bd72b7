// Package console serves exec sessions: commands, copies and forwarded ports in a running instance, and consoles, which
// have a container of their own.
package console

import (
	"context"
	"io"
	"net"
	"sync"

	"cube/api"
	"cube/api/attach"
	"cube/client/core/instance"
	"cube/client/core/launch"
	"cube/client/core/runner"
	"cube/client/driver"
	"cube/internal/lib/share"
)

// Config holds what a Service needs.
type Config struct {
	Runner   *runner.Handle
	NodeName string
}

// Service serves the node's exec sessions.
type Service struct {
	cfg     Config
	execs   share.ByRoot
	running sync.WaitGroup // tracks the sessions' goroutines

	consoles map[api.ID]*console // only used by methods that take the runner.Loop
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, consoles: map[api.ID]*console{}}
}

// Feature ties the container of a console to its session.
func (s *Service) Feature() *runner.Feature {
	return &runner.Feature{
		Advance: s.advanceConsole,
		MayStart: func(r *runner.Loop, a *instance.Allocation) bool {
			return !r.Job(a).IsConsole() || s.sessionOf(r, a.ID()) != nil
		},
		Starting: func(r *runner.Loop, request *launch.Request) { request.Console = s.sessionOf(r, request.Main.ID) },
	}
}

// Active reports whether any session is open.
func (s *Service) Active() bool { return s.execs.Total() > 0 }

// Wait blocks until all sessions have ended.
func (s *Service) Wait() { s.running.Wait() }

// maxExecs limits the number of concurrent exec sessions on a node. Each one uses a few hundred KiB of memory and
// several connections.
const maxExecs = 64

// Exec runs a command in an instance on this node; see api.Allocations.
func (s *Service) Exec(ctx context.Context, allocation api.ID, r api.ExecRequest) (io.ReadWriteCloser, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	if r.Fresh {
		return s.serveExec(ctx, s.cfg.Runner.HolderOf(ctx, allocation), &r,
			func(ctx context.Context, request *driver.ExecRequest) (int, error) {
				return s.runConsole(ctx, allocation, request)
			})
	}
	v, err := s.cfg.Runner.View(ctx, allocation, r.Part)
	switch {
	case err != nil:
		return nil, err
	case v.Driver == nil:
		return nil, api.Errorf(api.CodeUnavailable, "the driver for allocation %s is not enabled on node %s", v.ID,
			s.cfg.NodeName)
	case v.Instance == driver.Handle{} && r.Part != "":
		return nil, api.Errorf(api.CodeConflict, "%s in allocation %.8s is not running on node %s", r.Part, v.ID,
			s.cfg.NodeName)
	case v.Instance == driver.Handle{}:
		return nil, api.Errorf(api.CodeConflict, "allocation %.8s is not running on node %s", v.ID, s.cfg.NodeName)
	}
	return s.serveExec(ctx, v.Namespace, &r, func(ctx context.Context, request *driver.ExecRequest) (int, error) {
		v.AwaitResume(ctx)
		switch {
		case r.Port != 0:
			return 0, forwardPort(ctx, v, r.Port, request)
		case r.Copy != nil:
			return copyFiles(ctx, v, *r.Copy, request)
		}
		return v.Driver.Exec(ctx, v.Instance, request)
	})
}

// serveExec starts a session in which run executes the command, and returns the user's end of it.
func (s *Service) serveExec(ctx context.Context, namespace api.Root, r *api.ExecRequest,
	run func(context.Context, *driver.ExecRequest) (int, error)) (io.ReadWriteCloser, error) {
	if !s.execs.Take(namespace, 1, share.Soft(maxExecs)) {
		return nil, api.Errorf(api.CodeBusy,
			"node %s has reached its limit of %d 'cube task exec' sessions: close one and try again",
			s.cfg.NodeName, maxExecs)
	}
	remote, local := net.Pipe()
	s.running.Go(func() {
		defer s.execs.Release(namespace, 1)
		attach.Serve(ctx, local, func(ctx context.Context, command *attach.Command) (int, error) {
			return run(ctx, execRequest(r, command))
		})
	})
	return remote, nil
}

func execRequest(r *api.ExecRequest, command *attach.Command) *driver.ExecRequest {
	out := &driver.ExecRequest{
		Command: r.Command, AsArgs: r.AsArgs, Env: r.Env, WorkDir: r.WorkDir, User: r.User, TTY: r.TTY, Size: r.Size,
		Stdout: command.Stdout, Stderr: command.Stderr, Resize: command.Resize, Signals: command.Signals,
	}
	copiesIn := r.Copy != nil && r.Copy.In
	if r.Stdin || r.Port != 0 || copiesIn {
		out.Stdin = command.Stdin
	}
	return out
}
