package wait

import (
	"context"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/command/cli"
	"cube/internal/lib/signal"
)

// pipedSession returns a session whose output is not a terminal.
func pipedSession(stdout io.Writer) *cli.Session {
	return &cli.Session{Meta: &cli.Meta{Stdout: stdout, Stderr: io.Discard, Now: time.Now,
		Getenv: func(string) string { return "" },
		Size:   func() (int, int, bool) { return 0, 0, false },
	}}
}

// slowJob is a cluster whose jobs change once a minute.
type slowJob struct{ api.Cluster }

func (slowJob) Job(ctx context.Context, _ string, _ api.Query) (*api.JobStatus, api.ReadMeta, error) {
	signal.Pause(ctx, time.Minute)
	return &api.JobStatus{}, api.ReadMeta{}, nil
}

// pulling is a condition whose instance reports a new step each minute for a while, and then hangs.
type pulling struct{ minutes int }

func (p *pulling) observe(*api.JobStatus, error) { p.minutes++ }

func (p *pulling) check(time.Time) outcome { return outcome{} }

func (p *pulling) timedOut() outcome { return outcome{} }

func (p *pulling) lines() []instanceLine {
	return []instanceLine{{phase: api.PhasePreparing.String(), note: fmt.Sprint(min(p.minutes, 20))}}
}

func TestDefaultTimeoutCountsTimeWithoutProgress(t *testing.T) {
	const timeout = 5 * time.Minute
	for explicit, want := range map[bool]time.Duration{true: timeout, false: 20*time.Minute + timeout} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			m := NewMonitor(pipedSession(io.Discard), slowJob{}, cli.TimeoutFlag{Duration: timeout, Explicit: explicit},
				false)
			m.wait(t.Context(), map[string]condition{"web": &pulling{}}, nil)
			if got := time.Since(began); got != want {
				t.Errorf("waited %s, want %s", got, want)
			}
		})
	}
}
