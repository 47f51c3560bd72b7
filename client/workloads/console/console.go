package console

import (
	"context"
	"fmt"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/client/core/instance"
	"cube/client/core/runner"
	"cube/client/driver"
	"cube/internal/model"
)

// The container of a console ('cube task exec -fresh') is an ordinary allocation with one more rule: it only runs while
// a session is attached to it. The node enforces that rule itself, so that it holds even if the CLI or a server dies.

// attachTimeout is how long an allocation and its session wait for each other.
const attachTimeout = 30 * time.Second

// exitStartFailed is the exit code that 'docker run' uses if it can't start the container.
const exitStartFailed = 125

// console is the record of an allocation for a console. It is not saved, because sessions end with the agent.
type console struct {
	session  *driver.Console // nil until a session has attached
	deadline time.Time       // when to give up if none has
	ended    chan consoleExit
}

// consoleExit says how a console's allocation has ended.
type consoleExit struct {
	status    model.AllocationStatus
	stopped   bool
	memory    int64 // the limit, in MiB
	rehearsal bool  // the session doesn't have the program's streams
}

// advanceConsole stops a console that has no session, and tells the session when its console has ended. It does
// nothing for other allocations.
func (s *Service) advanceConsole(r *runner.Loop, a *instance.Allocation, _ *instance.Policy, now time.Time) {
	if !r.Job(a).IsConsole() {
		return
	}
	c := s.consoles[a.ID()]
	if a.Ended() {
		if c != nil {
			c.ended <- consoleExit{
				status:    a.Status(),
				stopped:   a.StopReason() != "",
				memory:    r.Policy(a).Memory,
				rehearsal: r.Job(a).Rehearsal() != nil,
			}
			delete(s.consoles, a.ID())
		}
		return
	}
	if c == nil {
		c = &console{deadline: now, ended: make(chan consoleExit, 1)}
		if a.Status().Phase == api.PhasePending { // Otherwise, it is from before the agent restarted.
			c.deadline = now.Add(attachTimeout)
		}
		s.consoles[a.ID()] = c
		r.NotifyWatchers(a.ID())
	}
	if c.session != nil || a.StopReason() != "" {
		return
	}
	if now.Before(c.deadline) {
		r.WakeAt(a, c.deadline)
		return
	}
	r.Step(a, instance.Stop{Reason: reason.ConsoleUnattended.New()})
}

// sessionOf returns the session that is attached to an allocation, or nil.
func (s *Service) sessionOf(_ *runner.Loop, id api.ID) *driver.Console {
	if c := s.consoles[id]; c != nil {
		return c.session
	}
	return nil
}

// attach attaches a session to a console, which lets it start. The user may be faster than the node's assignments, so
// attach waits for the allocation to arrive.
func (s *Service) attach(ctx context.Context, id api.ID, session *driver.Console,
) (ended <-chan consoleExit, err error) {
	ctx, cancel := context.WithTimeout(ctx, attachTimeout)
	defer cancel()
	for {
		var changed <-chan struct{}
		failure := s.cfg.Runner.PostAndWait(ctx, func(r *runner.Loop) {
			a, c := r.Allocation(id), s.consoles[id]
			stopped := a != nil && (a.Ended() || a.StopReason() != "")
			attached := c != nil && c.session != nil
			switch {
			case stopped || attached:
				err = api.Errorf(api.CodeConflict, "the container has already been used or stopped")
			case c != nil:
				c.session, ended = session, c.ended
				r.MarkDirty(a)
			default:
				changed = r.Watch(id)
			}
		})
		if failure != nil {
			return nil, fmt.Errorf("node %s did not get the container's assignment: %w", s.cfg.NodeName, failure)
		}
		if changed == nil {
			return ended, err
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// runConsole runs a command as the program of a console, and returns its exit code.
func (s *Service) runConsole(ctx context.Context, id api.ID, request *driver.ExecRequest) (int, error) {
	session := &driver.Console{Request: request, Detached: ctx.Done(), Drained: make(chan struct{})}
	ended, err := s.attach(ctx, id, session)
	if err != nil {
		return -1, err
	}
	var exit consoleExit
	select {
	case exit = <-ended:
	case <-ctx.Done():
		s.cfg.Runner.Post(func(r *runner.Loop) {
			r.Send(instance.Ref{ID: id}, instance.Stop{Reason: reason.ConsoleUnattended.New()})
		})
		select { // If the agent is shutting down, this is its chance to stop the container.
		case <-ended:
		case <-s.cfg.Runner.Done():
		case <-time.After(api.ConsoleKillTimeout + time.Second):
		}
		return -1, ctx.Err()
	}
	switch {
	case exit.stopped:
		return -1, api.Errorf(api.CodeConflict, "the container was stopped: %s", wording.Reason(exit.status.Message))
	case exit.rehearsal && isNodesFault(&exit):
		return -1, api.Errorf(api.CodeUnavailable, "%s", wording.Reason(exit.status.Message))
	case exit.rehearsal && exit.status.StartedAt == 0:
		// The backup may be why the container didn't start, so report an exit code instead of an error.
		fmt.Fprint(request.Stderr, wording.Reason(exit.status.Message))
		return exitStartFailed, nil
	case exit.status.StartedAt == 0 || exit.status.ExitCode < 0:
		return -1, api.Errorf(api.CodeUnavailable, "%s", wording.Reason(exit.status.Message))
	case exit.rehearsal:
		if exit.status.Failure == model.FailureOOM {
			fmt.Fprint(request.Stderr, wording.Reason(exit.status.Message))
		}
		return int(exit.status.ExitCode), nil
	}
	select {
	case <-session.Drained:
	case <-ctx.Done():
		return -1, ctx.Err()
	}
	if exit.status.Failure == model.FailureOOM {
		newline := "\n"
		if request.TTY { // The user's terminal is in raw mode.
			newline = "\r\n"
		}
		fmt.Fprint(request.Stderr, outOfMemoryText(exit.status.Message, exit.memory), newline)
	}
	return int(exit.status.ExitCode), nil
}

// outOfMemoryText explains the kill of a command whose limit is given in MiB.
func outOfMemoryText(status api.Reason, limit int64) string {
	if reason.NodeRanOut(status) {
		return "The command was killed because the node ran out of memory. To reserve more, add -memory"
	}
	return fmt.Sprintf("The command ran out of memory (limit %s). To raise the limit, add -memory %dMiB",
		api.FormatMiB(limit), 2*limit)
}

// isNodesFault reports whether a rehearsal has ended for a reason that says nothing about its backup.
func isNodesFault(exit *consoleExit) bool {
	failure := exit.status.Failure
	return failure.OfImage() || failure == model.FailureEngine || reason.NodeRanOut(exit.status.Message)
}
