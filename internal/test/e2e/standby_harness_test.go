//go:build integration && long

package e2e

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
	"cube/internal/test/waittest"
)

// pairPassword needs quoting in each place that it goes to.
const pairPassword = `po:ny\'s`

const standbyTask = `task "pg" {
  failover {}
  image = "cube/postgres:%s"
  env   = { POSTGRES_PASSWORD = secret("pg"), PGUSER = "postgres" }
  port "db" { to = 5432 }
  volume "data" { destination = %q }
  resources { memory = 256 }
  constraint {
    attribute = "node.name"
    operator  = "!="
    value     = "app"
  }
  update { min_healthy_time = "0s" }
}`

// clientTask keeps one connection until that fails, and notes each commit that the database has acknowledged.
const clientTask = `task %[1]q {
  image = "cube/postgres:%[2]s"
  env = {
    PGHOST = %[3]q, PGUSER = "postgres", PGPASSWORD = secret("pg"), PGCONNECT_TIMEOUT = "2", ACKED = "%[4]s/acked"
  }
  args = ["bash", "-c", <<-END
    until psql -c "CREATE TABLE IF NOT EXISTS orders (id uuid PRIMARY KEY DEFAULT gen_random_uuid())"; do sleep 1; done
    while sleep 0.1; do
      psql -Atq <<<'INSERT INTO orders DEFAULT VALUES RETURNING id, extract(epoch FROM now()) \watch 0.02' >>$ACKED
    done
  END
  ]
  volume "acked" {
    destination = %[4]q
    backup      = false
  }
  kill_signal = "SIGKILL"
  constraint {
    attribute = "node.name"
    value     = "app"
  }
  update { min_healthy_time = "0s" }
}`

// pair is a PostgreSQL with failover on three machines, and a fourth machine with its client.
type pair struct {
	*trio
	version string
	app     *process
	all     []*process // servers only has those that commands may go to
	store   string
}

func newPair(t *testing.T, version string, more ...string) *pair {
	c := &pair{trio: newBareTrio(t), version: version, store: t.TempDir()}
	c.all = slices.Clone(c.servers)
	invitation := strings.TrimSpace(c.does("node", "invite", "-t", "{{.Invitation}}"))
	c.app = &process{name: "app", dir: filepath.Join(t.TempDir(), "app"), log: &lockedBuffer{},
		args: []string{"-client", "-join", "10.77.0.1", "-invite", invitation}}
	c.bootOne(c.app, 4)
	c.loadTagged(append([]*process{c.app}, c.all...), append(more, "cube/postgres:"+version)...)
	waittest.Eventually(t, "all nodes are ready", generous, func() error { return c.nodesReady(4) })
	waittest.Eventually(t, "there are three voters", generous, c.voters)
	c.applySettings(directoryStore(c.store))
	c.setSecret(0, "pg", pairPassword)
	c.does("run", write(t, "pg.hcl", c.file()))
	c.runClient("client", "pg")
	c.awaitStandby()
	return c
}

func (c *pair) file() string { return fmt.Sprintf(standbyTask, c.version, c.imageVolume()) }

func (c *pair) imageVolume() string {
	if c.version == "17" {
		return "/var/lib/postgresql/data"
	}
	return "/var/lib/postgresql"
}

func (c *pair) runClient(name, host string) {
	c.does("run", write(c.t, name+".hcl", fmt.Sprintf(clientTask, name, c.version, host, c.imageVolume())))
}

// shutDown ends a machine as its init system would.
func (c *pair) shutDown(p *process) {
	p.host.sh(c.t, "mkdir /run/openrc; printf shutdown >/run/openrc/softlevel")
	p.end(c.t, syscall.SIGTERM)
	c.powerOff(p)
}

func (c *pair) named(name string) *process {
	return c.all[slices.IndexFunc(c.all, func(p *process) bool { return p.name == name })]
}

func (c *pair) volume() (*api.VolumeView, error) {
	all, _, err := c.up().ListVolumes(c.t.Context(), api.Query{Prefix: "data_pg"})
	if i := slices.IndexFunc(all, func(v *api.VolumeView) bool { return v.State == api.CopyCurrent }); i >= 0 {
		return all[i], nil
	}
	return nil, errors.Join(err, errors.New("the volume has no current copy"))
}

// awaitStandby waits until the standby has every commit.
func (c *pair) awaitStandby() (primary, standby *process) {
	c.t.Helper()
	waittest.Eventually(c.t, "the standby has every commit", 2*generous, func() error {
		signal.Pause(c.t.Context(), 200*time.Millisecond)
		v, err := c.volume()
		if err != nil {
			return err
		}
		if !v.Standby.Protects() || v.Move != nil || v.NodeStatus != api.NodeReady {
			return fmt.Errorf("the volume on %s has %+v", v.NodeName, v.Standby)
		}
		primary, standby = c.named(v.NodeName), c.named(v.Standby.NodeName)
		return nil
	})
	return primary, standby
}

// third returns the machine that has neither copy.
func (c *pair) third(primary, standby *process) *process {
	return c.all[slices.IndexFunc(c.all, func(p *process) bool { return p != primary && p != standby })]
}

func (c *pair) avoid(lost ...*process) {
	c.servers = slices.DeleteFunc(slices.Clone(c.all), func(p *process) bool { return slices.Contains(lost, p) })
}

func (c *pair) switchOn(machines ...*process) {
	c.t.Helper()
	for _, p := range machines {
		c.bootOne(p, 1+slices.Index(c.all, p))
	}
	c.awaitAll()
}

func (c *pair) awaitAll() {
	c.t.Helper()
	c.avoid()
	waittest.Eventually(c.t, "all nodes are ready", generous, func() error { return c.nodesReady(4) })
	c.comesToSay(generous, "3 of 3 voters healthy", "cluster", "status")
}

func (c *pair) inClient(client, script string) string {
	c.t.Helper()
	out, err := c.app.host.try("docker exec -i $(docker ps -qf label=cube.job=%s) bash -e <<'END'\n%s\nEND", client, script)
	if err != nil {
		c.t.Fatal(err)
	}
	return out
}

// inDatabase runs a script in the PostgreSQL on a machine, whether that is the primary or the standby.
func inDatabase(p *process, script string) (string, error) {
	return p.host.try("docker exec -i $(docker ps -qf label=cube.task=pg) bash -e <<'END'\n%s\nEND", script)
}

func (c *pair) sql(query string) string {
	c.t.Helper()
	return c.inClient("client", "timeout 60 psql -At <<'SQL'\n\\set ON_ERROR_STOP\n"+query+"\nSQL")
}

// acknowledged returns a client's commits, and when each began.
func (c *pair) acknowledged(client string) (ids []string, times []time.Time) {
	for line := range strings.Lines(c.inClient(client, "cat $ACKED || true") + "\n") {
		id, at, _ := strings.Cut(strings.TrimSpace(line), "|")
		if seconds, err := strconv.ParseFloat(at, 64); err == nil && len(at) == len("1700000000.000000") {
			ids, times = append(ids, id), append(times, time.UnixMicro(int64(seconds*1e6)))
		}
	}
	return ids, times
}

// awaitCommits waits until a client has worked for two seconds after a moment, and returns its longest wait since
// another. It fails if any acknowledged commit is missing.
func (c *pair) awaitCommits(client string, since, after time.Time) (longest time.Duration) {
	c.t.Helper()
	var ids []string
	var times []time.Time
	waittest.Eventually(c.t, "the client commits", 2*generous, func() error {
		signal.Pause(c.t.Context(), time.Second) // Each look starts a process.
		ids, times = c.acknowledged(client)
		const enough = 50
		n := len(times)
		if n < enough || times[n-enough].Before(after) || time.Since(times[n-enough]) > 10*time.Second {
			return fmt.Errorf("it has %d commits", n)
		}
		return nil
	})
	for i := 1; i < len(times); i++ {
		if times[i].After(since) {
			longest = max(longest, times[i].Sub(times[i-1]))
		}
	}
	stored := map[string]bool{}
	rows := c.inClient(client, "for _ in $(seq 100); do psql -Atc 'TABLE orders' && exit; sleep 0.5; done; exit 1")
	for id := range strings.FieldsSeq(rows) {
		stored[id] = true
	}
	if lost := slices.DeleteFunc(ids, func(id string) bool { return stored[id] }); len(lost) > 0 {
		c.t.Fatalf("%d acknowledged commits are lost, such as %s", len(lost), lost[0])
	}
	return longest.Round(100 * time.Millisecond)
}

// goesOn checks that the client works again, and has lost nothing.
func (c *pair) goesOn(what string, since time.Time) time.Duration {
	c.t.Helper()
	longest := c.awaitCommits("client", since, time.Now().Add(time.Second))
	c.t.Logf("%s: the longest wait was %s", what, longest)
	return longest
}

// compareCopies checks both copies for damage, and for the same rows.
func (c *pair) compareCopies() {
	c.t.Helper()
	primary, standby := c.awaitStandby()
	c.sql("CREATE EXTENSION IF NOT EXISTS amcheck")
	const script = `pg_amcheck --heapallindexed postgres
psql -Atc "SELECT count(*), md5(string_agg(id::text, '' ORDER BY id)) FROM orders WHERE xmin::text::bigint < %s"`
	horizon := c.sql("SELECT pg_snapshot_xmin(pg_current_snapshot())")
	waittest.Eventually(c.t, "both copies are sound and equal", generous, func() error {
		a, errA := inDatabase(primary, fmt.Sprintf(script, horizon))
		b, errB := inDatabase(standby, fmt.Sprintf(script, horizon))
		if a != b {
			return fmt.Errorf("the primary has %q, and the standby %q", a, b)
		}
		return errors.Join(errA, errB)
	})
}

func (c *pair) explain() {
	if !c.t.Failed() {
		return
	}
	for _, command := range []string{"cluster status", "volume status data_pg", "task timeline pg", "task logs -tail 40 pg"} {
		_, out := c.cube(strings.Fields(command)...)
		c.t.Log(out)
	}
}
