package client

import (
	"slices"
	"testing"
	"time"

	"cube/api"
	"cube/client/core/runner"
)

func TestEndedAllocationsAreForgotten(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		var ids []api.ID
		for slot := range uint32(40) {
			ids = append(ids, w.s.place(w.c.NodeID(), job(map[string]any{"run_for": "1s", "lines": 1}, batchJob), slot))
			w.after(2 * time.Second)
		}
		for range 5 {
			ids = append(ids, w.s.place(w.c.NodeID(), job(map[string]any{"run_for": "1s", "lines": 1}, batchJob), 99))
			w.after(2 * time.Second)
		}
		w.wantCount(0)
		var found []int
		for i, id := range ids {
			l, err := w.c.Logs(t.Context(), id, api.LogRequest{Tail: -1})
			switch {
			case err == nil:
				found = append(found, i)
				_ = l.Close()
			case api.CodeOf(err) != api.CodeNotFound:
				t.Errorf("logs of an old allocation: %v", err)
			}
		}
		if len(found) != runner.KeepTotal || found[0] < 11 || found[len(found)-1] != 44 || slices.Contains(found, 40) ||
			slices.Contains(found, 41) {
			t.Errorf("retained %v of 45; want the latest %d, with %d from the last slot", found, runner.KeepTotal,
				runner.KeepPerSlot)
		}
	})
}
