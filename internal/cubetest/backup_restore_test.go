package cubetest

import (
	"fmt"
	"testing"
	"time"

	"cube/agent/server/backup"
	"cube/api"
	"cube/internal/memnet"
)

// TestRestoreAfterLosingAllServers replaces three servers with a single new one.
func TestRestoreAfterLosingAllServers(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c, store := newCluster(t), t.TempDir()
		newServer := func(name, ip string, expect int) *Agent {
			a := c.agent(t.TempDir(), name, ip)
			c.enableServer(a, expect)
			a.cfg.Server.Backups = []backup.Target{{To: store, Every: time.Minute, Keep: 3,
				Store: backup.NewDirectory(store)}}
			return a
		}
		for i := 1; i <= 3; i++ {
			c.Servers = append(c.Servers, newServer(fmt.Sprint("s", i), fmt.Sprint("10.0.0.", i), 3))
			n := c.agent(t.TempDir(), fmt.Sprint("n", i), fmt.Sprint("10.0.1.", i))
			n.enableClient()
			c.Clients = append(c.Clients, n)
		}
		c.start()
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
		list, err := client.ListBackups(t.Context())
		fresh.check(err)
		latest, err := list.Latest()
		fresh.check(err)
		fresh.check(client.RestoreBackup(t.Context(), latest.Name, api.RestoreOptions{RecoveryKey: key.Key},
			api.WriteMeta{}))

		c.NodesReady(3, 30*time.Second)
		time.Sleep(15 * time.Minute) // longer than client.Tuning.OrphanAfter
		for _, a := range c.Runs("web", 6, 0) {
			if !before[a.ID] || a.Restarts != 0 {
				t.Errorf("%s was restarted or replaced: %+v", a.Name, a)
			}
		}
	})
}
