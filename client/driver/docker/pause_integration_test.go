//go:build integration

package docker

import (
	"context"
	"os/exec"
	"sync"
	"testing"
	"time"

	"cube/client/driver/drivertest"
	"cube/internal/lib/signal"
)

// Each pause meets the launches at another point, and many of those points freeze runc.
func TestResumeDespiteDockerExec(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	h := s.start(drivertest.Program{})
	args := append([]string{"exec", h.Data}, command(drivertest.Program{Ends: true})...)
	if out, err := exec.CommandContext(s.ctx, "docker", args...).CombinedOutput(); err != nil {
		t.Fatalf("docker exec: %v: %s", err, out)
	}
	ctx, cancel := context.WithCancel(s.ctx)
	var users sync.WaitGroup
	defer users.Wait()
	defer cancel()
	for range 2 {
		users.Go(func() {
			for ctx.Err() == nil {
				_ = exec.CommandContext(ctx, "docker", args...).Run() // It fails during a pause.
			}
		})
	}
	for i := range 10 {
		signal.Pause(ctx, time.Duration(i)*30*time.Millisecond)
		if err := s.Pause(ctx, h); err != nil {
			t.Logf("runc gave up on the pause: %v", err)
		}
		if err := s.Resume(ctx, h); err != nil {
			t.Fatal(err)
		}
	}
}
