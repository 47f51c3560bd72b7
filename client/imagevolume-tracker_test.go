package client

import (
	"slices"
	"testing"
	"time"

	"cube/api"
	"cube/client/instance"
)

func TestImageVolumesExpire(t *testing.T) {
	const waiting, ended, forgotten, inherited, heir = 1, 2, 3, 4, 5
	r := &runner{allocs: map[api.ID]*instance.Allocation{
		waiting: instance.Restore(instance.State{ID: waiting, Stage: instance.StagePending}),
		ended:   instance.Restore(instance.State{ID: ended, Stage: instance.StageTerminal}),
		heir:    instance.Restore(instance.State{ID: heir, Stage: instance.StageRunning, ImageVolumesOf: inherited}),
	}}
	owners := []api.ID{waiting, ended, forgotten, inherited}
	expired, unused := r.expiredVolumes(owners, nil, at(0))
	if len(expired) > 0 {
		t.Fatalf("expired at once: %v", expired)
	}
	expired, unused = r.expiredVolumes(owners, unused, at(0).Add(imageVolumeRetention-time.Second))
	if len(expired) > 0 {
		t.Fatalf("expired early: %v", expired)
	}
	expired, _ = r.expiredVolumes(owners, unused, at(0).Add(imageVolumeRetention))
	if !slices.Equal(expired, []api.ID{ended, forgotten}) {
		t.Errorf("expired: %v", expired)
	}
}
