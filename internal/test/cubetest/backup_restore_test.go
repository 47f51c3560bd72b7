package cubetest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// TestRestoreAfterLosingAllServers replaces three servers with a single new one.
func TestRestoreAfterLosingAllServers(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c, store := newCluster(t), t.TempDir()
		newServer := func(name, ip string, expect int) *Agent {
			a := c.agent(t.TempDir(), name, ip)
			c.enableServer(a, expect)
			return a
		}
		for i := 1; i <= 3; i++ {
			c.Servers = append(c.Servers, newServer(fmt.Sprint("s", i), fmt.Sprint("10.0.0.", i), 3))
			n := c.agent(t.TempDir(), fmt.Sprint("n", i), fmt.Sprint("10.0.1.", i))
			n.enableClient()
			c.Clients = append(c.Clients, n)
		}
		c.start()
		c.Leader().Configure(api.Settings{Backups: []api.BackupStore{{To: store, Every: "1m"}}})
		c.NodesReady(3, time.Minute)
		c.Submit(fakeTask("web", "count = 6"))
		before := map[string]bool{}
		for _, a := range c.Runs("web", 6, time.Minute) {
			before[a.ID] = true
		}
		key, err := c.Up().RecoveryKey(t.Context())
		c.Servers[0].check(err)
		time.Sleep(2 * time.Minute)

		for _, s := range c.Servers {
			s.Crash()
		}
		time.Sleep(10 * time.Minute) // The nodes have reached their longest reconnect delay.
		fresh := newServer("new", "10.0.0.1", 1)
		fresh.cfg.Server.AfterApply = nil // Its log is unrelated to that of the lost servers.
		c.Servers = append(c.Servers, fresh)
		fresh.Return()
		client := c.Leader().API()
		time.Sleep(time.Minute)
		given := api.GivenStores{Stores: []api.BackupStore{{To: store}}}
		list, err := client.FindBackups(t.Context(), api.BackupSearch{GivenStores: given, RecoveryKey: key.Key})
		fresh.check(err)
		latest, err := list.Latest()
		fresh.check(err)
		fresh.check(client.RestoreBackup(t.Context(), latest.Name,
			api.RestoreOptions{RecoveryKey: key.Key, GivenStores: given}, api.WriteMeta{}))

		c.NodesReady(3, 30*time.Second)
		c.resume()
		time.Sleep(time.Minute)
		for _, a := range c.Runs("web", 6, 0) {
			if !before[a.ID] || a.Restarts != 0 {
				t.Errorf("%s was restarted or replaced: %+v", a.Name, a)
			}
		}
	})
}

// TestRestoreOnServerWithClient restores another cluster's snapshot on a machine that also runs a client, which is how
// the packages configure it.
func TestRestoreOnServerWithClient(t *testing.T) {
	tier.Slow(t)
	for _, test := range []struct {
		name                    string
		withKey, running, batch bool
	}{
		{name: "with the recovery key", withKey: true},
		{name: "without the recovery key"},
		{name: "with an instance that ends later", withKey: true, batch: true},
		{name: "with a running instance", withKey: true, running: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			memnet.Bubble(t, func(t *testing.T) {
				lost := NewBoth(t, 1, 0)
				lost.NodesReady(1, time.Minute)
				lost.Submit(fakeTask("web", "count = 2"))
				lost.Runs("web", 2, time.Minute)
				original := saveSnapshot(t, lost)
				if !test.withKey {
					original.options = api.RestoreOptions{WithoutKey: true}
				}
				lost.Servers[0].Crash()

				c := NewBoth(t, 1, 0)
				a := c.Servers[0]
				c.NodesReady(1, time.Minute)
				c.Submit(fakeTask("web", "count = 1"))
				c.Runs("web", 1, time.Minute)
				if !test.running {
					c.Submit(fakeTask("web", "count = 0"))
					time.Sleep(time.Minute)
				}
				if test.batch {
					c.Submit(fakeTask("report", `type = "batch"`, `config { run_for = "1m" }`))
					c.Runs("report", 1, time.Minute)
				}
				replaced := saveSnapshot(t, c)
				a.check(a.Stop())
				a.check(os.RemoveAll(filepath.Join(a.DataDir(), "server")))
				a.cfg.Server.AfterApply = nil // Its new log is unrelated to the old one.
				a.Start()
				c.Leader()
				replaced.restore(t, c) // Only a cluster on hold can be replaced although it has jobs.
				c.NodesReady(1, time.Minute)
				original.restore(t, c)

				if test.running {
					time.Sleep(15 * time.Minute)
					refused, _, err := c.Up().RefusedClients(t.Context(), api.Query{})
					a.check(err)
					if len(refused) != 1 || a.Instances() != 1 {
						t.Fatalf("got %d instances and refused %v, want one of each", a.Instances(), refused)
					}
					replaced.restore(t, c)
					c.NodesReady(1, time.Minute)
					c.Runs("web", 1, time.Minute)
					return
				}
				time.Sleep(2 * time.Minute)
				c.resume()
				for range 2 { // The switch must survive a restart.
					time.Sleep(2 * time.Minute) // The lost node is marked as down.
					c.NodesReady(1, 0)
					c.Runs("web", 2, time.Minute)
					if a.Instances() != 2 {
						t.Fatalf("the machine runs %d instances, want 2", a.Instances())
					}
					a.check(a.Stop())
					a.Start()
				}
			})
		})
	}
}

// TestRestoredJobDisplacesUnknownInstance restores a state from before an update. The newer instance has what the
// restored job needs, so it must stop first.
func TestRestoredJobDisplacesUnknownInstance(t *testing.T) {
	for name, need := range map[string]string{
		"port":   `port "sql" { static = 5432 }`,
		"volume": `volume "data" { destination = "/data" }`,
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Bubble(t, func(t *testing.T) {
				c := New(t, 1, 1)
				c.NodesReady(1, time.Minute)
				c.Submit(fakeTask("db", need))
				c.Runs("db", 1, time.Minute)
				saved := saveSnapshot(t, c)
				c.Submit(fakeTask("db", need, `env = { NEWER = "1" }`))
				time.Sleep(time.Minute)
				c.rebuildFrom(saved)
				c.NodesReady(1, time.Minute)
				time.Sleep(time.Minute)
				c.counts("during the hold", 1)
				c.resume()
				for range 600 {
					time.Sleep(50 * time.Millisecond)
					if c.Clients[0].Instances() > 1 {
						t.Fatal("both versions are running")
					}
				}
				c.Runs("db", 1, 0)
				running := c.Clients[0].running()
				if len(running) != 1 || running[0].Version != 1 {
					t.Errorf("want the first version of db, got %+v", running)
				}
			})
		})
	}
}

type savedSnapshot struct {
	content []byte
	options api.RestoreOptions
}

func saveSnapshot(t *testing.T, c *Cluster) savedSnapshot {
	t.Helper()
	key, err := c.Up().RecoveryKey(t.Context())
	c.Servers[0].check(err)
	body, err := c.Up().SaveSnapshot(t.Context())
	c.Servers[0].check(err)
	defer body.Close()
	content, err := io.ReadAll(body)
	c.Servers[0].check(err)
	return savedSnapshot{content, api.RestoreOptions{RecoveryKey: key.Key}}
}

func (s savedSnapshot) restore(t testing.TB, c *Cluster) {
	t.Helper()
	c.Servers[0].check(c.Up().RestoreSnapshot(t.Context(), bytes.NewReader(s.content), s.options, api.WriteMeta{}))
}

// rebuildFrom empties all servers, and restores a snapshot. The cluster is then on hold.
func (c *Cluster) rebuildFrom(saved savedSnapshot) {
	c.t.Helper()
	for _, s := range c.Servers {
		s.Crash()
		s.check(os.RemoveAll(filepath.Join(s.DataDir(), "server")))
	}
	clear(c.stateChecker.states)
	for _, s := range c.Servers {
		s.Return()
	}
	c.Eventually("all new servers vote", time.Minute, func(ctx context.Context) error {
		status, _, err := c.Up().ClusterStatus(ctx, api.Query{})
		if err == nil && status.Healthy != len(c.Servers) {
			return fmt.Errorf("%d are healthy", status.Healthy)
		}
		return err
	})
	saved.restore(c.t, c)
}

// resume ends the hold once the nodes have reported.
func (c *Cluster) resume() {
	c.t.Helper()
	c.Eventually("resume", time.Minute, func(ctx context.Context) error { return c.Up().Resume(ctx, api.WriteMeta{}) })
}

func TestStateIsBackedUpForNewVolumesAndPasswords(t *testing.T) {
	tier.Slow(t)
	withOperator(t, 1, func(o *operator) {
		o.consents = true
		o.must("operator backup now")
		backups := func() []string {
			time.Sleep(2 * time.Minute)
			names, err := filepath.Glob(o.store() + "/*.state")
			o.Servers[0].check(err)
			return names
		}
		regular := backups()
		o.stdin = "first"
		o.must("secret set password")
		if got := backups(); !slices.Equal(got, regular) {
			o.t.Fatalf("a secret that no database uses has changed the backups from %q to %q", regular, got)
		}
		interim := ""
		wantNewInterim := func() {
			o.t.Helper()
			got := backups()
			if last := len(got) - 1; !slices.Equal(got[:last], regular) || got[last] == interim {
				o.t.Fatalf("got the backups %q, want %q and one after %q", got, regular, interim)
			}
			interim = got[len(got)-1]
		}
		o.Submit(fakeTask("orders", `env = { POSTGRES_PASSWORD = secret("password") }`,
			"volume \"data\" {\ndestination = \"/data\"\nbackup {}\n}"))
		wantNewInterim()
		for range 3 { // as many as the store keeps
			o.stdin += "+"
			o.must("secret set -accept-loss orders/password password")
			wantNewInterim()
		}
		o.Submit(fakeTask("report"))
		wantNewInterim()
		o.must(o.edit(o.apps[0], func(f *taskFile) { f.backup = true }))
		wantNewInterim()
		o.must("volume move db-data_db -to " + machineAfter(o.machineOf("db").Name))
		wantNewInterim()
		o.must("operator backup now")
		if got := backups(); slices.Contains(got, interim) {
			o.t.Errorf("the interim backup is still among %q", got)
		}
	})
}
