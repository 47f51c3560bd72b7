package client

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/signal"
)

func TestLogsFollowRestarts(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(map[string]any{"run_for": "10s", "exit_code": 1, "lines": 2},
			func(j *api.Job) {
				j.Tasks[0].Restart.Attempts, j.Tasks[0].Restart.Mode = 2, api.RestartFail
			}), 0)
		w.after(time.Second)
		l, err := w.c.Logs(t.Context(), id, api.LogRequest{Stream: "stdout", Tail: 1, Follow: true})
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		if got, want := readAll(t, l), "out 2\n"+strings.Repeat("out 1\nout 2\n", 2); got != want {
			t.Errorf("output across two restarts = %q, want %q", got, want)
		}
		w.after(time.Second)
		w.wantPhase(id, 2, api.PhaseFailed)
		l, err = w.c.Logs(t.Context(), id, api.LogRequest{Stream: "stderr", Tail: -1, Follow: true})
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		if got, want := readAll(t, l), strings.Repeat("err 1\nerr 2\n", 3); got != want {
			t.Errorf("output of a terminal allocation = %q, want %q", got, want)
		}
		if _, err := w.c.Logs(t.Context(), 12345, api.LogRequest{}); api.CodeOf(err) != api.CodeNotFound {
			t.Errorf("logs of an unknown allocation: %v", err)
		}
	})
}

func TestCloseEndsLogs(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(map[string]any{"lines": 1}), 0)
		w.after(time.Second)
		l, err := w.c.Logs(t.Context(), id, api.LogRequest{Stream: "stdout", Tail: -1, Follow: true})
		if err != nil {
			t.Fatal(err)
		}
		read := make(chan error, 1)
		go func() {
			_, err := io.Copy(io.Discard, l)
			read <- err
		}()
		synctest.Wait()
		if err := l.Close(); err != nil {
			t.Error(err)
		}
		if err := <-read; err == nil {
			t.Error("reading a closed stream returned a clean EOF")
		}
	})
}

func TestSlowFollowerSeesAllRuns(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(map[string]any{"run_for": "10s", "exit_code": 1, "lines": 1}, twice()), 0)
		w.after(time.Second)
		l, err := w.c.Logs(t.Context(), id, api.LogRequest{Stream: "stdout", Tail: -1, Follow: true})
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		w.after(25 * time.Second)
		if got, want := readAll(t, l), strings.Repeat("out 1\n", 3); got != want {
			t.Errorf("the output is %q, want %q", got, want)
		}
	})
}

// slowLogs is a driver that takes a minute to open a log.
type slowLogs struct{ driver.Driver }

func (d slowLogs) Logs(ctx context.Context, id api.ID, r api.LogRequest) (io.ReadCloser, error) {
	if !signal.Pause(ctx, time.Minute) {
		return nil, ctx.Err()
	}
	return d.Driver.Logs(ctx, id, r)
}

func TestSlowLogCopyOnlyDelaysTheRemoval(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.tune = func(c *Config) {
			c.NewDrivers = func(o driver.Owner) ([]driver.Driver, error) {
				return []driver.Driver{slowLogs{w.engine.Driver(o)}}, nil
			}
		}
		w.up()
		crashing := w.s.place(w.c.NodeID(), job(map[string]any{"run_for": "5m", "exit_code": 1, "lines": 1}), 0)
		ending := w.s.place(w.c.NodeID(), job(map[string]any{"run_for": "5m", "lines": 1}, batchJob, named("once")), 0)
		w.after(5*time.Minute + 4*time.Second)
		w.wantPhase(crashing, 1, api.PhaseRunning)
		w.wantPhase(ending, 0, api.PhaseComplete)
		w.wantCount(3)
		w.after(3 * time.Minute)
		w.wantCount(1)
	})
}
