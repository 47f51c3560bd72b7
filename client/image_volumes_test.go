package client

import (
	"slices"
	"testing"
	"time"

	"cube/api"
)

func TestImageVolumesExpire(t *testing.T) {
	const waiting, ended, forgotten = 1, 2, 3
	r := &runner{allocs: map[api.ID]*allocation{waiting: {Stage: stagePending}, ended: {Stage: stageTerminal}}}
	owners := []api.ID{waiting, ended, forgotten}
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
