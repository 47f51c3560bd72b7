package imagevolume

import (
	"slices"
	"testing"
	"time"

	"cube/api"
	"cube/client/instance"
	"cube/client/runner"
	"cube/client/state"
)

func TestImageVolumesExpire(t *testing.T) {
	const waiting, ended, forgotten, inherited, heir = 1, 2, 3, 4, 5
	owner := runner.New(runner.Config{})
	owner.Restore(&state.Saved{Allocations: []instance.State{
		{ID: waiting, Stage: instance.StagePending},
		{ID: ended, Stage: instance.StageTerminal},
		{ID: heir, Stage: instance.StageRunning, ImageVolumesOf: inherited},
	}})
	go owner.Run(t.Context())
	now := time.Now()
	err := owner.Handle().PostAndWait(t.Context(), func(r *runner.Loop) {
		owners := []api.ID{waiting, ended, forgotten, inherited}
		expired, unused := expiredVolumes(r, owners, nil, now)
		if len(expired) > 0 {
			t.Errorf("expired at once: %v", expired)
		}
		expired, unused = expiredVolumes(r, owners, unused, now.Add(imageVolumeRetention-time.Second))
		if len(expired) > 0 {
			t.Errorf("expired early: %v", expired)
		}
		expired, _ = expiredVolumes(r, owners, unused, now.Add(imageVolumeRetention))
		if !slices.Equal(expired, []api.ID{ended, forgotten}) {
			t.Errorf("expired: %v", expired)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}
