package client

import (
	"context"
	"strings"
	"testing"
	"time"

	"cube/api"
)

func TestUsageIncludesHooks(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(map[string]any{"use_cpu": 100, "use_memory": 10},
			prestart("migrate", map[string]any{"run_for": "1s"}),
			sidecar("proxy", map[string]any{"use_cpu": 50, "use_memory": 6, "lines": 1})), 0)
		w.after(500 * time.Millisecond)
		all, err := w.c.Usage(context.Background(), []api.ID{id})
		if err != nil || len(all) != 1 || len(all[0].Parts) != 2 || all[0].Parts[0].Phase != api.PhaseRunning ||
			all[0].Parts[1].Phase != api.PhasePending {
			t.Errorf("while preparing: %+v, %v", all, err)
		}
		w.after(10 * time.Second)
		all, err = w.c.Usage(context.Background(), []api.ID{id})
		if err != nil || len(all) != 1 || all[0].CPU < 148 || all[0].CPU > 150 || all[0].Memory != 16 {
			t.Fatalf("it uses %+v, %v", all, err)
		}
		if p := all[0].Parts; p[0].Name != "migrate" || p[0].Phase != api.PhaseComplete || p[0].ExitCode == nil ||
			p[1].Name != "proxy" || p[1].Phase != api.PhaseRunning || p[1].ExitCode != nil {
			t.Errorf("unexpected hooks: %+v", p)
		}
		logs, err := w.c.Logs(context.Background(), id, api.LogRequest{Tail: -1, Part: "proxy"})
		if err != nil {
			t.Fatal(err)
		}
		if text := readAll(t, logs); text != "out 1\nerr 1\n" {
			t.Errorf("the sidecar writes %q", text)
		}
		_, err = w.c.Logs(context.Background(), id, api.LogRequest{Tail: -1, Part: "prox"})
		if api.CodeOf(err) != api.CodeNotFound || !strings.Contains(err.Error(),
			`no sidecar or hook named "prox"`) {
			t.Errorf("unknown hook: %v", err)
		}
		_, err = w.c.Exec(context.Background(), id, api.ExecRequest{Command: []string{"exit", "0"}, Part: "migrate"})
		if api.CodeOf(err) != api.CodeConflict {
			t.Errorf("exec in a finished hook: %v", err)
		}
		conn, err := w.c.Exec(context.Background(), id, api.ExecRequest{Command: []string{"exit", "0"}, Part: "proxy"})
		if err != nil {
			t.Fatal(err)
		}
		conn.Close()
	})
}
