package health

import (
	"context"
	"os/exec"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/client/workloads/health/probe"
	"cube/internal/lib/signal"
)

func TestPauseOfTheMachineFailsNoProbe(t *testing.T) {
	p := New(Config{Probe: func(ctx context.Context, _ *api.Check, _ probe.Target) string {
		if err := exec.Command("sh", "-c", "kill -STOP $PPID; sleep 4; kill -CONT $PPID").Run(); err != nil {
			return err.Error()
		}
		if !signal.Pause(ctx, 50*time.Millisecond) { // The program was paused too, and answers now.
			return "timed out"
		}
		return ""
	}})
	if failure := p.connect(t.Context(), &api.Check{Timeout: 3 * time.Second}, probeTarget{}); failure != "" {
		t.Error(failure)
	}
}

// slowExec is a driver whose commands take time to launch and to run.
type slowExec struct {
	driver.Driver
	launch, run time.Duration
}

func (d slowExec) Exec(ctx context.Context, _ driver.Handle, r *driver.ExecRequest) (int, error) {
	launched := r.Launching()
	signal.Pause(ctx, d.launch)
	launched()
	signal.Pause(ctx, d.run)
	return 0, ctx.Err()
}

func TestTimeoutBeginsWithTheCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(Config{Probe: probe.New().Probe})
		c := &api.Check{Type: api.CheckExec, Command: []string{"true"}, Timeout: 2 * time.Second}
		for d, passes := range map[slowExec]bool{
			{launch: 20 * time.Second, run: time.Second}: true,
			{run: 3 * time.Second}:                       false,
			{launch: time.Hour}:                          false,
		} {
			if failure := p.connect(t.Context(), c, probeTarget{driver: d}); (failure == "") != passes {
				t.Errorf("%+v: got %q", d, failure)
			}
		}
	})
}
