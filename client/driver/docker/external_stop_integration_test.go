//go:build integration

package docker

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/events"

	"cube/client/driver"
	"cube/client/driver/drivertest"
)

// exitCode0 runs a program that exits with code 0, either on its own or after a signal. It returns the exit reported by
// Watch, along with the container.
func (s *harness) exitCode0(signal string) (driver.Exit, container.InspectResponse) {
	s.Helper()
	h := s.start(drivertest.Program{Lines: 1, Ends: signal == "", After: 50 * time.Millisecond})
	if signal != "" {
		output, err := s.fault.engine.ContainerLogs(s.ctx, h.Data, container.LogsOptions{ShowStdout: true,
			Follow: true})
		if err != nil {
			s.Fatal(err)
		}
		defer output.Close()
		if _, err := io.ReadFull(output, make([]byte, 8)); err != nil { // output means the signal handlers are set up
			s.Fatal(err)
		}
		if err := s.fault.engine.ContainerKill(s.ctx, h.Data, signal); err != nil {
			s.Fatal(err)
		}
	}
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	exits := make(chan driver.Exit, 8)
	if err := s.Watch(ctx, func(got driver.Handle, x driver.Exit) {
		if got == h {
			exits <- x
			cancel()
		}
	}); s.ctx.Err() != nil {
		s.Fatal(err)
	}
	c, err := s.fault.engine.ContainerInspect(s.ctx, h.Data)
	if err != nil {
		s.Fatal(err)
	}
	return <-exits, c
}

func TestInterrupted(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	if x, _ := s.exitCode0("SIGTERM"); x.Code != 0 || !x.Interrupted {
		t.Errorf("after SIGTERM, Watch reports %+v, want an interrupted instance", x)
	}
	x, c := s.exitCode0("")
	if x.Code != 0 || x.Interrupted {
		t.Errorf("after the end of its work, Watch reports %+v, want an instance that was not interrupted", x)
	}
	list, err := s.List(s.ctx)
	if err != nil || len(list) != 2 {
		t.Fatalf("List returns %+v, %v, want 2 instances", list, err)
	}
	for _, i := range list {
		if i.Exit == nil || i.Exit.Interrupted != (i.Handle.Data != c.ID) {
			t.Errorf("List returns %+v with %+v", i, i.Exit)
		}
	}

	// If the container's events are missing, either the engine has restarted or newer events have evicted them.
	for others, want := range map[int]bool{3: true, eventHistorySize: false} {
		calls := 0
		s.fault.events = func(context.Context, events.ListOptions) (<-chan events.Message, <-chan error) {
			calls++
			messages, errs := make(chan events.Message), make(chan error, 1)
			go func(n int) {
				for range n {
					messages <- events.Message{}
				}
				errs <- io.EOF
			}(others * (calls - 1)) // the first call asks for the container's own events
			return messages, errs
		}
		if got, err := s.explainExit(s.ctx, c); got.Interrupted != want || err != nil {
			t.Errorf("with %d events of other containers, the exit is %+v, %v; want Interrupted = %v", others, got,
				err, want)
		}
	}
}
