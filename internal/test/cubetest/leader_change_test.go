package cubetest

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/agent/server/core/replica"
	"cube/agent/server/storage/backup"
	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/signal"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// leaderFault ends a leadership. repair brings the server back.
type leaderFault func(c *Cluster, leader *Agent) (repair func())

func forEachLeaderFault(t *testing.T, test func(*testing.T, leaderFault)) {
	for name, fault := range map[string]leaderFault{
		"crash": func(_ *Cluster, leader *Agent) func() {
			leader.Crash()
			return leader.Return
		},
		"shutdown": func(_ *Cluster, leader *Agent) func() {
			leader.check(leader.Stop())
			return leader.Start
		},
		"silence": func(c *Cluster, leader *Agent) func() {
			c.silence(leader)
			return c.Net.Heal
		},
		"step down": func(c *Cluster, leader *Agent) func() {
			c.silence(leader)
			time.AfterFunc(replica.ElectionTime, c.Net.Heal)
			return func() { time.Sleep(replica.ElectionTime) }
		},
	} {
		t.Run(name, func(t *testing.T) { test(t, fault) })
	}
}

func (c *Cluster) silence(a *Agent) {
	for _, other := range c.agents() {
		if other != a {
			c.Net.Cut(a.IP, other.IP)
			c.Net.Cut(other.IP, a.IP)
		}
	}
}

// bypassLeader returns the leader, and makes Up choose a follower.
func (c *Cluster) bypassLeader() *Agent {
	leader := c.Leader()
	c.Servers = append(slices.DeleteFunc(c.Servers, func(a *Agent) bool { return a == leader }), leader)
	return leader
}

func TestAcceptanceSurvivesLeaderChange(t *testing.T) {
	tier.Slow(t)
	forEachLeaderFault(t, func(t *testing.T, fault leaderFault) {
		memnet.Bubble(t, func(t *testing.T) {
			c := New(t, 3, 0)
			leader := c.bypassLeader()
			early, late := c.AddRemoteClient(), c.AddRemoteClient()
			time.Sleep(10500 * time.Millisecond) // between two of the machines' requests
			accept := func(a *Agent) {
				t.Helper()
				code := regexp.MustCompile(`cube node accept (\S+)`).FindStringSubmatch(a.Output())[1]
				_, err := c.Up().AcceptMachine(t.Context(), api.AcceptRequest{Code: code}, api.WriteMeta{})
				a.check(err)
			}
			accept(early)
			defer fault(c, leader)()

			began := time.Now()
			_, _, err := c.Up().ListJobs(t.Context(), api.Query{})
			if took := time.Since(began); err != nil || took > replica.LeaderWait {
				t.Fatalf("a read during the election took %s: %v", took, err)
			}
			accept(late) // The new leader hasn't heard of it yet.
			c.NodesReady(2, 2*time.Minute)
			time.Sleep(time.Minute)
			accept(early) // as if the first answer had been lost
		})
	})
}

func TestDataCommandsSurviveLeaderChange(t *testing.T) {
	tier.Slow(t)
	forEachLeaderFault(t, func(t *testing.T, fault leaderFault) {
		withOperator(t, 1, func(o *operator) {
			o.extraPatience = 5 * time.Minute
			db := o.apps[0]
			o.must(o.edit(db, func(f *taskFile) { f.backup = true }))
			survives := func(line string, after time.Duration) {
				leader, done := o.bypassLeader(), make(chan screen)
				go func() { done <- o.enter(line) }()
				time.Sleep(after)
				repair := fault(o.Cluster, leader)
				if s := <-done; s.code != 0 {
					o.fail("exit code %d: %s%s", s.code, s.out, s.err)
				}
				repair()
				o.pause(20)
				o.observe()
			}
			const midway = 250 * time.Millisecond // of restic's first run
			survives("volume backup now db-data_db", midway)
			survives("volume backup verify db-data_db", midway)
			survives("volume backup get db-data_db latest", midway)
			o.refuses("volume restore db-data_db latest", "-accept-loss")
			survives("volume restore -accept-loss db-data_db db-data_db latest", midway)
			survives("volume move -to "+machineAfter(o.dataOf(db).machine)+" db-data_db", 50*time.Millisecond)
			o.Eventually("the restore and the move", time.Minute, func(ctx context.Context) error {
				moves, _, err := o.Up().ListVolumeMoves(ctx, api.Query{})
				for _, m := range moves {
					if m.Stage != api.MoveComplete {
						return fmt.Errorf("got %+v", m)
					}
				}
				return err
			})
		}, func(o *operator) { o.minServers = 3 })
	})
}

// slowStore takes longer for a backup than the CLI retries a write.
type slowStore struct{ backup.Store }

func (s slowStore) Put(ctx context.Context, name string, content []byte) error {
	signal.Pause(ctx, 15*time.Second)
	return s.Store.Put(ctx, name, content)
}

func TestClusterBackupSurvivesLeaderChange(t *testing.T) {
	forEachLeaderFault(t, func(t *testing.T, fault leaderFault) {
		memnet.Bubble(t, func(t *testing.T) {
			o := &operator{Cluster: newCluster(t), dir: t.TempDir(), extraPatience: 5 * time.Minute}
			for i := 1; i <= 3; i++ {
				faults := &o.addServer(fmt.Sprint("s", i), IP(i), 3).cfg.Server.Faults
				faults.WrapStore = func(s backup.Store) backup.Store { return slowStore{s} }
			}
			o.start()
			o.pause(45)
			leader, done := o.bypassLeader(), make(chan screen)
			go func() { done <- o.cube("operator backup now") }()
			o.pause(25)
			defer fault(o.Cluster, leader)()
			if s := <-done; s.code != 0 || !strings.Contains(s.err, "Waiting for the servers") {
				t.Errorf("exit code %d: %s%s", s.code, s.out, s.err)
			}
		})
	})
}

func TestReleaseStepSurvivesLeaderChange(t *testing.T) {
	tier.Slow(t)
	forEachLeaderFault(t, func(t *testing.T, fault leaderFault) {
		memnet.Bubble(t, func(t *testing.T) {
			c := oneOffs{New(t, 3, 1), "shop"}
			c.NodesReady(1, time.Minute)
			c.Submit(shop("v1"))
			step := c.step(1)
			defer fault(c.Cluster, c.bypassLeader())()
			logs, err := c.Up().Logs(t.Context(), step.ID, api.LogRequest{})
			if err != nil {
				t.Fatalf("the new leader didn't wait for the node: %v", err)
			}
			logs.Close()
			c.exit(step, driver.Exit{})
			c.runs("web", 1, 1)
		})
	})
}

func TestNewLeaderWaitsForEdges(t *testing.T) {
	tier.Slow(t)
	withTables(t, "", func(t *testing.T, c *Cluster, _, _ *nodeTable) {
		c.Net.SetLatency(20*time.Millisecond, 0)
		for range 3 {
			leader := c.bypassLeader()
			leader.Crash()
			routes, _, err := c.Up().ListRoutes(t.Context(), api.Query{})
			if err != nil || routes[0].Edges[0].Status == api.EdgeDisconnected {
				t.Fatalf("the edge seems to be gone: %v", err)
			}
			leader.Return()
			time.Sleep(20 * time.Second)
		}
	})
}
