package runner

import (
	"testing"

	"cube/api"
	"cube/api/reason"
	"cube/client/instance"
	"cube/client/state"
)

func TestReplacementGetsImageVolumes(t *testing.T) {
	const wait, first, old, next = 0, 1, 2, 3
	for name, c := range map[string]struct {
		stage    instance.Stage
		slot     uint32
		version  uint64
		keepData bool
		want     api.ID
	}{
		"lost":           {stage: instance.StageTerminal, version: 2, want: first},
		"still stopping": {stage: instance.StageStopping, version: 2, want: wait},
		"side by side":   {stage: instance.StageRunning, version: 2, want: next},
		"another slot":   {stage: instance.StageTerminal, version: 2, slot: 1, want: next},
		"restarted":      {stage: instance.StageTerminal, version: 1, keepData: true, want: first},
		"discarded":      {stage: instance.StageTerminal, version: 1, want: next},
	} {
		j := &api.Job{Type: api.JobService,
			Restarted: &api.Restarted{Renewals: []api.Renewal{{Before: 2, KeepData: c.keepData}}}}
		before := instance.State{ID: old, Stage: c.stage, ImageVolumesOf: first,
			Assigned: instance.Assigned{Version: c.version, Slot: c.slot}}
		if c.stage == instance.StageStopping {
			before.StopReason = reason.Stopped.New()
		}
		r := &Loop{specs: map[state.SpecKey]*spec{{Version: 2}: {job: j}}, allocs: map[api.ID]*instance.Allocation{
			old:  instance.Restore(before),
			next: instance.Restore(instance.State{ID: next, Assigned: instance.Assigned{Version: 2}}),
		}}

		if got := r.imageVolumesFor(r.allocs[next]); got != c.want {
			t.Errorf("%s: got the volumes of %d, want %d", name, got, c.want)
		}
	}
}
