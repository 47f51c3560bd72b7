package cubetest

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

const databaseVolume = `volume "data" { destination = "/data" }`

// runDatabase starts the job "db", and returns a file in its volume.
func (c *Cluster) runDatabase() (rows string) {
	c.Submit(fakeTask("db", databaseVolume))
	c.Runs("db", 1, time.Minute)
	time.Sleep(time.Minute)
	volumes, _, err := c.Up().ListVolumes(c.t.Context(), api.Query{})
	c.Servers[0].check(err)
	rows = filepath.Join(volumes[0].Path, "rows")
	c.Servers[0].check(os.WriteFile(rows, []byte("order"), 0o600))
	time.Sleep(time.Minute)
	return rows
}

func TestNotificationsNameTheData(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c, chat := newNotifyCluster(t, 1, func(a *Agent) {
			a.addWebhook(problemsOnly("ops"))
		})
		rows, n1 := c.runDatabase(), c.Clients[0]
		n1.Crash()
		got := chat.accepts("ops", 3*time.Minute, "Error: n1: Node is down")[0].Text
		if !strings.Contains(got, "It also affects db") ||
			!strings.Contains(got, "cube node recover "+n1.Name) {
			t.Errorf("got %q", got)
		}
		time.Sleep(10 * time.Minute)
		n1.Engine.Crash()
		n1.check(os.RemoveAll(filepath.Dir(rows)))
		n1.check(os.Mkdir(filepath.Dir(rows), 0o700))
		n1.Engine.Recover()
		n1.Return()
		time.Sleep(5 * time.Minute)
		chat.accepts("ops", time.Minute, "Error: n1", "Error: data_db: Volume was emptied", "Resolved")
	})
}

func TestEmptiedVolumeStartsWithANotification(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c, chat := newNotifyCluster(t, 1, func(a *Agent) {
			a.addWebhook(problemsOnly("ops"))
		})
		c.Clients[0].check(os.Remove(c.runDatabase()))
		o := &operator{Cluster: c}
		if s := o.cube("task restart db"); s.code != 0 {
			t.Fatalf("got %+v", s)
		}
		chat.accepts("ops", time.Minute, "Warning: data_db: Volume started empty")
		if s := o.cube("volume status data_db"); !strings.Contains(s.out, "Started Empty") {
			t.Errorf("got %+v", s)
		}
	})
}

func TestRestoredInstancesAreUnconfirmed(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		unconfirmed := func(c *Cluster, want int) {
			jobs, _, err := c.Up().ListJobs(t.Context(), api.Query{})
			c.Servers[0].check(err)
			job, _, err := c.Up().Job(t.Context(), "web", api.Query{})
			c.Servers[0].check(err)
			if jobs[0].Unconfirmed != want || job.Summary.Unconfirmed != want {
				t.Errorf("got %+v and %+v, want %d unconfirmed", jobs[0], job.Summary, want)
			}
		}
		lost := New(t, 1, 1)
		lost.NodesReady(1, time.Minute)
		lost.Submit(fakeTask("web", "count = 5"))
		lost.Runs("web", 5, time.Minute)
		unconfirmed(lost, 0)
		c := New(t, 1, 0)
		saveSnapshot(t, lost).restore(t, c)
		unconfirmed(c, 5)
	})
}

// Cube's advice for a damaged Raft log must work on a machine that also holds a volume.
func TestDeletingTheServerDirectoryKeepsVolumes(t *testing.T) {
	tier.Slow(t)
	for _, servers := range []int{1, 3} {
		memnet.Bubble(t, func(t *testing.T) {
			c := NewBoth(t, servers, 0)
			c.NodesReady(servers, time.Minute)
			rows := c.runDatabase()
			a := c.Servers[slices.IndexFunc(c.Servers, func(a *Agent) bool { return a.Instances() > 0 })]
			backup := saveSnapshot(t, c)
			a.check(a.Stop())
			a.check(os.RemoveAll(filepath.Join(a.DataDir(), "server")))
			if servers == 1 {
				a.cfg.Server.AfterApply = nil // It starts a new log.
			}
			a.Start()
			time.Sleep(time.Minute)
			if servers == 1 {
				backup.restore(t, c)
				c.resume()
			}
			time.Sleep(5 * time.Minute)
			status, _, err := a.API().ClusterStatus(t.Context(), api.Query{})
			a.check(err)
			if status.Healthy != servers || len(status.Problems) > 0 {
				t.Errorf("with %d servers, the status is %+v", servers, status)
			}
			if _, err := os.Stat(rows); err != nil || c.Runs("db", 1, time.Minute)[0].NodeName != a.Name {
				t.Errorf("with %d servers, the database has lost its data (%v)", servers, err)
			}
		})
	}
}

func TestStatusExplainsADegradedJob(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		o := &operator{Cluster: New(t, 1, 1)}
		o.NodesReady(1, time.Minute)
		o.Submit("job \"shop\" {\n" + fakeTask("web") + "\n" +
			fakeTask("db", `volume "data" { destination = "/data" }`) + "\n}")
		o.Runs("shop", 2, time.Minute)
		o.pause(60)
		o.cube("node eligibility -disable " + o.Clients[0].Name)
		o.cube("task scale -detach shop/web 2")
		o.pause(60)
		if s := o.cube("status"); !strings.Contains(s.out, "No node can run task web") {
			t.Errorf("got %+v", s)
		}
	})
}
