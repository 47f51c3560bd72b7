package volumebackup

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"cube/agent/server/core/loop"
	"cube/agent/server/core/loop/looptest"
	"cube/api"
	"cube/fsm"
	"cube/fsm/backupstate"
)

// clusterWithBackups returns a cluster in which web[0] is starting on n2, with a volume that is backed up hourly.
func clusterWithBackups(t *testing.T) *looptest.Cluster {
	c := looptest.New(t)
	c.Apply(&fsm.StopJob{Name: "web"})
	c.Schedule()
	c.Report(api.HealthUnknown)
	n := *c.Machine.Snapshot().Node("n2")
	n.Volumes = []api.NodeVolume{{Name: "data", Path: "/data"}}
	c.Apply(&fsm.RegisterNode{Ready: true, Node: &n})
	task := api.DefaultTask("web")
	task.Image = "cube/hello:1"
	task.Volumes = []api.VolumeRequest{{Name: "data", Destination: "/data",
		Backup: &api.VolumeBackupPolicy{Every: time.Hour, Keep: 2, Command: []string{"dump"}}}}
	job := &api.Job{Name: "web", Type: api.JobService, Priority: 50, Tasks: []*api.Task{task}}
	job.Canonicalize()
	c.Apply(&fsm.RegisterJobs{Jobs: []*api.Job{job}})
	c.Schedule()
	return c
}

func TestScheduleFollowsTheJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clusterWithBackups(t)
		var backups atomic.Int32
		var stuck atomic.Bool
		l := &scheduleLoop{stores: func() []string { return []string{"/backups"} },
			followLogs: new(Service).followLogs, baseDue: new(Service).baseDue,
			State: loop.State{Machine: c.Machine, Now: time.Now,
				Apply: func(b fsm.Body) error { return c.Write(b, "") }}}
		l.work = func(_ context.Context, v fsm.BackedUpVolume, from *source, to string) error {
			s, _ := v.Store(to)
			s.Synced = true
			if !stuck.Load() && backupDue(c.Machine.Snapshot(), from, s, time.Now()) {
				backups.Add(1)
				s.LastGood = time.Now()
			}
			return l.Apply(&fsm.RecordVolumeBackup{Volume: v.Ref, Lineage: v.Lineage, To: to,
				Results: s.Results})
		}
		go l.Run(t.Context())
		c.Sleep(10 * time.Minute)
		equal(t, "backups before the instance is healthy", backups.Load(), 0)
		c.Report(api.HealthHealthy)
		c.Sleep(passInterval)
		equal(t, "backups once it is", backups.Load(), 1)
		c.Sleep(150 * time.Minute)
		equal(t, "backups later", backups.Load(), 3)

		stuck.Store(true)
		c.Sleep(2 * time.Hour)
		status := c.Machine.Snapshot().BackedUpVolumes()[0].Stores[0].Status()
		equal(t, "overdue", status.Has(api.BackupOverdue, time.Now()), true)
	})
}

func TestNewKeysEndTheBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clusterWithBackups(t)
		c.Report(api.HealthHealthy)
		const bucket = "s3://store.test/bucket"
		var attempts atomic.Int32
		l := &scheduleLoop{stores: func() []string { return []string{bucket} },
			followLogs: new(Service).followLogs, baseDue: new(Service).baseDue,
			State: loop.State{Machine: c.Machine, Now: time.Now,
				Apply: func(b fsm.Body) error { return c.Write(b, "") }}}
		l.work = func(_ context.Context, v fsm.BackedUpVolume, _ *source, to string) error {
			attempts.Add(1)
			c.Apply(&fsm.RecordVolumeBackup{Volume: v.Ref, Lineage: v.Lineage, To: to,
				Results: backupstate.Results{Synced: true, Failures: 10, FailedAt: time.Now(), Error: "denied"}})
			return failure("denied")
		}
		attemptsWith := func(key string) int32 {
			stores := []api.BackupStore{{To: bucket, AccessKeyID: key}}
			c.Apply(&fsm.SetSettings{Settings: api.Settings{Backups: stores}})
			c.Sleep(2 * passInterval)
			return attempts.Swap(0)
		}
		go l.Run(t.Context())
		attemptsWith("old")
		equal(t, "attempts with new keys", attemptsWith("new"), 1)
		equal(t, "attempts with the same keys", attemptsWith("new"), 0)
	})
}

// TestLastBackup keeps nothing but the state between its steps, like a cluster whose leader changes all the time.
func TestLastBackup(t *testing.T) {
	for name, stop := range map[string]fsm.Body{"stop": &fsm.StopJob{Name: "web"}, "purge": &fsm.StopJob{Name: "web"},
		"scale": &fsm.ScaleJob{Name: "web"}} {
		synctest.Test(t, func(t *testing.T) {
			c := clusterWithBackups(t)
			var v fsm.BackedUpVolume
			var from *source
			due := func() bool {
				found := findSources(c.Machine.Snapshot())
				for _, change := range scheduleChanges(c.Machine.Snapshot(), found, []string{"/backups"}) {
					c.Apply(change)
				}
				state := c.Machine.Snapshot()
				equal(t, "further changes", len(scheduleChanges(state, found, []string{"/backups"})), 0)
				v = state.BackedUpVolumes()[0]
				from = found[v.VolumeKey]
				return backupDue(state, from, v.Stores[0], time.Now())
			}
			backUp := func(lastFor time.Time) {
				c.Apply(&fsm.RecordVolumeBackup{Volume: v.Ref, Lineage: v.Lineage, To: "/backups",
					Results: backupstate.Results{LastGood: time.Now()}, LastFor: lastFor})
			}
			c.Report(api.HealthHealthy)
			equal(t, "a dump is due", due() && from.isDump(), true)
			c.Apply(stop)
			c.Schedule()
			equal(t, name+": due while the instance stops", due(), false)
			backUp(time.Time{}) // This one began before the stop.
			c.Report(api.HealthUnknown)
			if name == "purge" {
				reap := &fsm.Reap{Jobs: []string{"web"}}
				for row := range c.Machine.Snapshot().JobRows("web") {
					reap.Allocations = append(reap.Allocations, row.ID, row.Replaces)
				}
				c.Apply(reap)
				equal(t, "the job", c.Machine.Snapshot().Job("web"), nil)
			}
			equal(t, name+": the files are due", due() && !from.isDump() && from.policy.Keep == 2, true)
			backUp(v.Stores[0].Stopped)
			equal(t, name+": the schedule has ended", !due() && v.Stores[0].Every == 0, true)
		})
	}
}

func TestOnlyAttemptsThatReachTheNodeBackOff(t *testing.T) {
	for want, fail := range map[string]func(*run, error) error{
		"[1 2 4 8 10 10]": (*run).failed, "[4 4 4 4 4 4]": (*run).blocked,
	} {
		r := testRun(t)
		r.status.Every = 10 * time.Minute
		r.status.LastGood = time.Now()
		var minutes []float64
		for range 6 {
			fails(t, fail(r, failure("no luck")), "no luck")
			minutes = append(minutes, nextBackup(&source{}, r.status).Sub(r.status.FailedAt).Minutes())
		}
		equal(t, "delays", fmt.Sprint(minutes), want)
	}
}

func TestOnlyNodesThatCouldHoldTheVolumeNeedRestic(t *testing.T) {
	state := clusterWithBackups(t).Machine.Snapshot()
	job := state.Job("web")
	task := *job.Tasks[0]
	missing := func(source string, kind api.VolumeKind) string {
		return fmt.Sprint(nodesWithoutRestic(state, job, &task, api.VolumeRequest{Source: source, Kind: kind}))
	}
	equal(t, "a bound volume", missing("data", api.VolumeOffered), "[n2]")
	equal(t, "a new volume", missing("new_web", api.VolumeOwn), "[n1 n2]")
	task.Constraints = []api.Constraint{{Attribute: "node.name", Operator: api.OpEqual, Value: "n1"}}
	equal(t, "with a constraint", missing("new_web", api.VolumeOwn), "[n1]")
}
