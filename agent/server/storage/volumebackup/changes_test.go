package volumebackup

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"cube/api"
	"cube/fsm/backupstate"
)

func TestPaceFollowsTheCost(t *testing.T) {
	v := &source{watched: true, policy: api.VolumeBackupPolicy{Every: 6 * time.Hour}}
	cost := func(paused, busy time.Duration) *manifest {
		return &manifest{VolumeBackup: api.VolumeBackup{Paused: paused}, Busy: busy}
	}
	small, upload := cost(20*time.Millisecond, time.Second), cost(20*time.Millisecond, time.Hour)
	manyFiles, database := cost(400*time.Millisecond, 2*time.Second), cost(time.Second, 30*time.Second)
	for name, c := range map[string]struct {
		backups []*manifest
		want    time.Duration
	}{
		"the first backup":    {[]*manifest{upload}, 45 * time.Second},
		"a small volume":      {[]*manifest{small, upload}, 45 * time.Second},
		"one large upload":    {[]*manifest{upload, small}, 45 * time.Second},
		"0.2% of the time":    {[]*manifest{manyFiles, manyFiles}, 200 * time.Second},
		"5% of a core":        {[]*manifest{database, database}, 10 * time.Minute},
		"never beyond every":  {[]*manifest{upload, upload}, 6 * time.Hour},
		"a node that lies":    {[]*manifest{cost(1<<62, 1<<62), cost(1<<62, 1<<62)}, 6 * time.Hour},
		"in either direction": {[]*manifest{cost(-1<<62, -1<<62), small}, 45 * time.Second},
	} {
		equal(t, name, v.paceAfter(c.backups), c.want)
	}
}

func TestUnchangedVolumeIsBackedUpDaily(t *testing.T) {
	start := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	s := backupstate.Step(backupstate.Store{}, backupstate.Scheduled{Every: 6 * time.Hour, At: start})
	s = backupstate.Step(s, backupstate.Succeeded{Latest: backupstate.Latest{LastID: "1", LastGood: start}, At: start,
		Pace: minPace})
	equal(t, "while the node doesn't answer", nextBackup(&source{follows: true}, s).Sub(start), 6*time.Hour)
	s = backupstate.Step(s, backupstate.FoundUnchanged{At: start.Add(20 * time.Hour)})
	equal(t, "unchanged", nextBackup(&source{follows: true}, s).Sub(start), 24*time.Hour)
	equal(t, "with a schedule of its own", nextBackup(&source{watched: true}, s).Sub(start), 6*time.Hour)
}

// A volume changes in bursts for a month, and is thinned out after each backup.
func TestThinningKeepsEachFullHourOfADayAndAWeekOfQuarterDays(t *testing.T) {
	gaps := rapid.SampledFrom([]time.Duration{minPace, minPace, 7 * time.Minute, 3 * time.Hour, 23 * time.Hour})
	rapid.Check(t, func(t *rapid.T) {
		now := time.Date(2027, 1, 1, 0, 0, 1, 0, time.UTC)
		var all, kept []*manifest // newest first
		for _, gap := range rapid.SliceOfN(gaps, 50, 200).Draw(t, "gaps") {
			now = now.Add(gap)
			m := &manifest{VolumeBackup: api.VolumeBackup{Time: now, Expires: now.Add(minLifetime), Size: 1},
				Spacing: 6 * time.Hour, Keep: 28}
			all = append([]*manifest{m}, all...)
			kept = append([]*manifest{m}, kept...)
			thin(kept, now)
			kept = retained(kept, 1, now)
		}
		asOf := func(backups []*manifest, at time.Time) *manifest {
			return append(where(backups, func(m *manifest) bool { return !m.Time.After(at) }), nil)[0]
		}
		for every, count := range map[time.Duration]int{time.Hour: 24, 6 * time.Hour: 28} {
			for i := range count {
				if at := now.Truncate(every).Add(-time.Duration(i) * every); asOf(kept, at) != asOf(all, at) {
					t.Fatalf("at %s, the volume as of %s is gone", now, at)
				}
			}
		}
		if limit := int(minLifetime/minPace) + 24 + 28 + 1; len(kept) > limit {
			t.Fatalf("%d backups are left, want at most %d", len(kept), limit)
		}
	})
}
