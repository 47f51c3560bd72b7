//go:build integration && long

package e2e

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
	"cube/internal/test/waittest"
)

// story is something that happens to a database with a synchronous standby. It leaves all machines working.
type story struct {
	name string
	play func(c *pair, primary, standby *process)
}

var onlyStories = flag.String("stories", "", "a pattern for the stories that the tests of standbys play")

// playAll has no subtests, because a machine ends with the test that has booted it.
func playAll(t *testing.T, version string, stories []story) {
	c := newPair(t, version)
	defer c.explain()
	c.inClient("client", "pgbench -iq 2>&1; setsid bash -c 'while sleep 1; do pgbench -nR 20 -T 600; done' &>/dev/null &")
	for _, s := range stories {
		if !regexp.MustCompile(*onlyStories).MatchString(s.name) {
			continue
		}
		t.Log(time.Now().Format(time.TimeOnly), "STORY:", s.name)
		primary, standby := c.awaitStandby()
		s.play(c, primary, standby)
		c.awaitAll()
		c.compareCopies()
		c.awaitCommits("client", time.Now(), time.Now())
	}
}

// TestStandbyFaults plays the faults that have hurt other systems, under load. No acknowledged commit may be lost.
func TestStandbyFaults(t *testing.T) {
	for _, version := range []string{"17", "18"} {
		t.Run(version, func(t *testing.T) {
			playAll(t, version, []story{
				{"primary loses power", (*pair).primaryLosesPower},
				{"standby loses power", (*pair).standbyLosesPower},
				{"all lose power", (*pair).allLosePower},
				{"primary is cut off", (*pair).primaryIsCutOff},
				{"partial partitions", (*pair).partialPartitions},
				{"machine freezes", (*pair).machineFreezes},
				{"agents stop", (*pair).agentsStop},
				{"disk dies", (*pair).diskDies},
				{"stale copy returns first", (*pair).staleCopyReturnsFirst},
				{"death during a takeover", (*pair).deathDuringTakeover},
				{"disk is rolled back", (*pair).diskIsRolledBack},
			})
		})
	}
}

// TestStandbyChores does what people do with a database on an ordinary day.
func TestStandbyChores(t *testing.T) {
	playAll(t, "18", []story{
		{"move", (*pair).move},
		{"drain", (*pair).drain},
		{"reboot", (*pair).reboot},
		{"shutdown", (*pair).shutdown},
		{"changes", (*pair).changes},
		{"copies", (*pair).copies},
		{"key goes", (*pair).keyGoes},
	})
}

// TestGivenUpMachinesReturn gives up two of three machines, among them the primary's, and then switches both on.
func TestGivenUpMachinesReturn(t *testing.T) {
	c := newPair(t, "18")
	defer c.explain()
	primary, standby := c.awaitStandby()
	lost := []*process{primary, c.third(primary, standby)}
	c.avoid(lost...)
	cut := time.Now()
	for _, p := range lost {
		c.powerOff(p)
	}
	signal.Pause(t.Context(), 30*time.Second) // The survivor freezes.
	t.Log(standby.host.sh(t, "%s node recover -accept-loss data_pg -machine-is-off %s -machine-is-off %s %[2]s %[3]s",
		binary, lost[0].name, lost[1].name))
	c.goesOn("two lost machines", cut)

	for _, p := range lost {
		c.bootOne(p, 1+slices.Index(c.all, p))
	}
	for range 30 {
		signal.Pause(t.Context(), time.Second)
		if running := primary.host.sh(t, "docker ps -q"); running != "" {
			t.Fatalf("the former primary's machine runs the containers %s", running)
		}
	}
	for _, p := range lost {
		if out := p.host.sh(t, "! %s cluster status 2>&1", binary); !strings.Contains(out, "removed") {
			t.Errorf("%s doesn't say that it was removed:\n%s", p.name, out)
		}
	}
	c.goesOn("their return", time.Now().Add(-30*time.Second))
}

func (c *pair) wantHome(p *process) {
	c.t.Helper()
	if v, err := c.volume(); err != nil || v.NodeName != p.name {
		c.t.Fatalf("want the volume on %s, got %+v, %v", p.name, v, err)
	}
}

func (c *pair) awaitTrashed(p *process) {
	c.t.Helper()
	waittest.Eventually(c.t, "the former primary is in the trash", generous, func() error {
		_, err := p.host.try("ls %s/client/volumes/.trash/*/data; [ ! -e %[1]s/client/volumes/data_pg ]", p.dir)
		return err
	})
}

func (c *pair) primaryLosesPower(primary, standby *process) {
	c.says(0, "data_pg switches to its standby on "+standby.name, "cluster", "status")
	c.avoid(primary)
	cut := time.Now()
	c.powerOff(primary)
	c.goesOn("power cut", cut)
	c.wantHome(standby)
	c.says(0, "which has every commit", "cluster", "status")
	c.awaitStandby()
	c.switchOn(primary)
	c.awaitTrashed(primary)
}

func (c *pair) standbyLosesPower(primary, standby *process) {
	c.avoid(standby)
	cut := time.Now()
	c.powerOff(standby)
	c.goesOn("power cut", cut)
	c.wantHome(primary)
	if limit := c.sql("SHOW max_slot_wal_keep_size"); limit == "-1" {
		c.t.Error("the log for a dead standby could fill the disk")
	}
	c.switchOn(standby)
	if _, again := c.awaitStandby(); again != standby {
		c.t.Errorf("a reboot has moved the standby to %s", again.name)
	}
}

func (c *pair) allLosePower(_, _ *process) {
	cut := time.Now()
	for _, p := range c.all {
		c.powerOff(p)
	}
	c.switchOn(c.all...)
	c.goesOn("power cut", cut)
}

// primaryIsCutOff also has the store down, and a client on the primary's side.
func (c *pair) primaryIsCutOff(primary, standby *process) {
	if err := os.Rename(c.store, c.store+".away"); err != nil {
		c.t.Fatal(err)
	}
	c.avoid(primary)
	cut := time.Now()
	c.router.sh(c.t, "ip link set %s down", primary.name)
	if out, err := inDatabase(primary, "timeout -s KILL 5 psql -c 'INSERT INTO orders DEFAULT VALUES'"); err == nil {
		c.t.Fatalf("a primary that is cut off has acknowledged a commit: %s", out)
	}
	c.goesOn("partition", cut)
	c.wantHome(standby)
	c.router.sh(c.t, "ip link set %s up; rm -rf %s; mv %[2]s.away %[2]s", primary.name, c.store)
	c.awaitTrashed(primary)
}

func (c *pair) partialPartitions(primary, standby *process) {
	for i, pick := range []func() (at, from *process){
		func() (_, _ *process) { return primary, standby },
		func() (_, _ *process) { return standby, primary },
		func() (_, _ *process) { return primary, c.third(primary, standby) },
		func() (_, _ *process) { return c.third(primary, standby), standby },
	} {
		at, from := pick()
		cut := time.Now()
		at.host.sh(c.t, "iptables -I INPUT -s %s -j DROP", from.host.ip)
		signal.Pause(c.t.Context(), 12*time.Second)
		at.host.sh(c.t, "iptables -D INPUT -s %s -j DROP", from.host.ip)
		c.goesOn(fmt.Sprint("partition ", i+1), cut)
		c.awaitAll()
		primary, standby = c.awaitStandby()
	}
}

func (c *pair) machineFreezes(primary, _ *process) {
	for _, stall := range []time.Duration{2 * time.Second, 45 * time.Second} {
		c.avoid(primary)
		began := time.Now()
		// The shell that thaws is spared, like the machine's init.
		primary.host.sh(c.t, "kill -STOP -1; sleep %d; kill -CONT -1", int(stall.Seconds()))
		c.goesOn(fmt.Sprint("a stall of ", stall), began)
		if stall < 5*time.Second {
			c.wantHome(primary)
		}
	}
	c.awaitTrashed(primary)
}

// agentsStop checks that no commit passes through an agent.
func (c *pair) agentsStop(primary, standby *process) {
	for _, stopped := range [][]*process{{primary}, {standby}, c.all} {
		began := time.Now()
		for _, p := range stopped {
			p.end(c.t, syscall.SIGKILL)
		}
		signal.Pause(c.t.Context(), time.Duration(30/len(stopped))*time.Second) // The lease needs two servers.
		for _, p := range stopped {
			p.start(c.t)
		}
		c.awaitAll()
		if longest := c.goesOn(fmt.Sprint(len(stopped), " agents"), began); longest > 9*time.Second {
			c.t.Errorf("a commit has waited for %s", longest)
		}
		c.wantHome(primary)
	}
}

func (c *pair) diskDies(primary, standby *process) {
	died := time.Now()
	primary.host.sh(c.t, "mv %s/client/volumes/data_pg %s/gone; docker kill $(docker ps -qf label=cube.task=pg)",
		primary.dir, c.t.TempDir())
	c.goesOn("dead disk", died)
	c.wantHome(standby)
}

func (c *pair) staleCopyReturnsFirst(primary, standby *process) {
	c.avoid(standby)
	c.powerOff(standby)
	c.goesOn("the standby's power cut", time.Now())
	c.powerOff(primary)
	c.avoid(primary)
	c.bootOne(standby, int(standby.name[1]-'0'))
	waittest.Eventually(c.t, "the standby's node is ready", generous, func() error { return c.nodesReady(3) })
	signal.Pause(c.t.Context(), 20*time.Second)
	c.wantHome(primary)
	c.switchOn(primary)
	c.goesOn("the primary's return", time.Now())
}

// deathDuringTakeover also kills the next standby while it is copied.
func (c *pair) deathDuringTakeover(primary, standby *process) {
	began := time.Now()
	c.does("volume", "move", "-detach", "-to", standby.name, "data_pg")
	c.avoid(primary)
	c.powerOff(primary)
	c.goesOn("takeover", began)
	c.switchOn(primary)

	_, standby = c.awaitStandby()
	c.does("volume", "move", "-detach", "-to", standby.name, "data_pg")
	c.avoid(standby)
	c.powerOff(standby)
	signal.Pause(c.t.Context(), 15*time.Second)
	c.switchOn(standby)
	c.goesOn("a takeover that fails", began)
}

// diskIsRolledBack gives the standby an old disk, and has it come back while the primary is gone.
func (c *pair) diskIsRolledBack(primary, standby *process) {
	old := c.t.TempDir()
	standby.host.sh(c.t, `id=$(docker ps -qf label=cube.task=pg)
		docker pause $id; cp -a %s/client/volumes/.standbys %s; docker unpause $id`, standby.dir, old)
	signal.Pause(c.t.Context(), 70*time.Second) // The state has the standby's position of a minute ago.
	c.awaitStandby()
	c.powerOff(primary)
	c.powerOff(standby)
	c.router.sh(c.t, "rm -r %s/client/volumes/.standbys; mv %s/.standbys %[1]s/client/volumes", standby.dir, old)
	c.avoid(primary)
	c.bootOne(standby, int(standby.name[1]-'0'))
	waittest.Eventually(c.t, "the promotion fails", generous, func() error {
		moves, _, err := c.up().ListVolumeMoves(c.t.Context(), api.Query{})
		isRefused := func(m *api.VolumeMove) bool { return strings.Contains(string(m.Failure), "has lost commits") }
		if !slices.ContainsFunc(moves, isRefused) {
			return fmt.Errorf("no move has found that out: %v", err)
		}
		return nil
	})
	c.wantHome(primary)
	c.switchOn(primary)
	c.goesOn("the primary's return", time.Now())
	c.comesToSay(generous, "an old copy", "volume", "list")
	c.does("volume", "delete", "-node", standby.name, "-accept-loss", "data_pg", "data_pg")
}

func (c *pair) move(primary, standby *process) {
	began := time.Now()
	c.t.Log(c.does("volume", "move", "-to", standby.name, "data_pg"))
	c.goesOn("switchover", began)
	c.wantHome(standby)
	c.awaitTrashed(primary)
	c.awaitStandby()
	c.says(0, "with every commit", "status", "pg")
}

func (c *pair) drain(primary, standby *process) {
	began := time.Now()
	c.t.Log(c.does("node", "drain", primary.name))
	c.goesOn("the primary's drain", began)
	c.wantHome(standby)
	c.does("node", "eligibility", "-enable", primary.name)

	_, standby = c.awaitStandby()
	began = time.Now()
	c.t.Log(c.does("node", "drain", standby.name))
	c.goesOn("the standby's drain", began)
	if _, next := c.awaitStandby(); next == standby {
		c.t.Error("the standby has stayed on a drained node")
	}
	c.does("node", "eligibility", "-enable", standby.name)
}

// reboot is patch day. No drain waits for the next standby by itself.
func (c *pair) reboot(_, _ *process) {
	for _, p := range c.all {
		began := time.Now()
		c.t.Log(c.does("node", "drain", "-reboot", p.name))
		c.avoid(p)
		c.powerOff(p)
		c.goesOn("the reboot of "+p.name, began)
		c.switchOn(p)
		c.cube("node", "eligibility", "-enable", p.name) // All test machines have the same boot ID.
	}
}

func (c *pair) shutdown(primary, standby *process) {
	began := time.Now()
	c.avoid(primary)
	c.shutDown(primary)
	c.goesOn("shutdown", began)
	c.wantHome(standby)
	c.switchOn(primary)
}

// changes checks that the standby follows the password, the image and the settings.
func (c *pair) changes(primary, _ *process) {
	c.sql("ALTER SYSTEM SET work_mem = '7MB'; ALTER USER postgres PASSWORD 'zebra'")
	primary.host.sh(c.t, "printf zebra | %s secret set -accept-loss pg/password pg", binary)
	c.does("run", write(c.t, "pg.hcl", strings.Replace(c.file(), `:18"`, `:2"
		args = ["-c", "max_connections=150"]`, 1)))
	c.comesToSay(generous, "zebra", "task", "exec", "client", "--", "printenv", "PGPASSWORD")
	waittest.Eventually(c.t, "the standby has followed", 2*generous, func() error {
		_, standby := c.awaitStandby()
		got, err := inDatabase(standby, "echo $VERSION $(psql -Atc 'SHOW work_mem' -c 'SHOW max_connections')")
		if got != "2 7MB 150" {
			return fmt.Errorf("it says %q, %v", got, err)
		}
		return nil
	})
	c.wantHome(primary)
}

// copies commits on a rehearsed, a fetched and a restored copy, from before a promotion.
func (c *pair) copies(_, _ *process) {
	const commit = "CREATE TABLE proof AS SELECT current_setting('synchronous_standby_names') || 'nobody' AS awaited; TABLE proof"
	c.does("volume", "backup", "now", "data_pg")
	signal.Pause(c.t.Context(), 2*time.Second)
	moment := time.Now().UTC().Format(time.RFC3339)
	signal.Pause(c.t.Context(), 12*time.Second)
	c.says(0, " nobody", "volume", "backup", "rehearse", "data_pg", "--", "psql", "-c", commit)

	c.does("task", "stop", "pg")
	c.does("volume", "backup", "now", "data_pg") // That of a stopped database is no base.
	out := c.servers[0].host.sh(c.t, `%s volume backup get data_pg %s | tar -xC %s; chmod 777 %[3]s
		docker run -i --rm -u postgres --network none -v %[3]s:/var/lib/postgresql cube/postgres:18 bash -e <<'END'
pg_ctl -w start >/dev/null; timeout -s KILL 20 psql -c "%s"
END`, binary, c.latestBackup(), c.t.TempDir(), commit)
	if !strings.Contains(out, " nobody") {
		c.t.Errorf("the fetched copy says %s", out)
	}
	c.does("run", write(c.t, "pg.hcl", c.file()))

	c.awaitCommits("client", time.Now(), time.Now().Add(10*time.Second)) // The standby may follow a change first.
	_, standby := c.awaitStandby()
	c.says(0, "Switched", "volume", "move", "-to", standby.name, "data_pg")
	if status := c.does("status"); strings.Contains(status, "second copy") {
		c.t.Errorf("the former primary is taken for a problem:\n%s", status)
	}
	c.awaitStandby()
	c.comesToSay(generous, "any moment since", "volume", "status", "data_pg")
	if status := c.does("status"); strings.Contains(status, "Problems") {
		c.t.Errorf("a switchover has left a problem:\n%s", status)
	}
	c.does("volume", "restore", "-accept-loss", "data_pg", "-at", moment, "data_pg")
	c.inClient("client", "sleep 1; : >$ACKED")
	c.sql("CREATE TABLE proof ()")
}

func (c *pair) latestBackup() string {
	return strings.TrimSpace(c.does("volume", "backup", "list", "-t", "{{(index .Backups 0).ID}}", "data_pg"))
}

func (c *pair) keyGoes(primary, standby *process) {
	began := time.Now()
	c.does("run", write(c.t, "pg.hcl", strings.Replace(c.file(), "failover {}", "failover { standby = false }", 1)))
	waittest.Eventually(c.t, "nothing is left of the standby", generous, func() error {
		_, errA := inDatabase(primary, `cd $PGDATA; [ -z "$(grep -il cube *.conf; ls pg_replslot | grep standby)" ]
			[ -z "$(psql -Atc 'SHOW synchronous_standby_names')" ]`)
		_, errB := standby.host.try(`[ -z "$(ls %s/client/volumes/.standbys; docker ps -q)" ]`, standby.dir)
		return errors.Join(errA, errB)
	})
	c.goesOn("without the key", began)
	c.sql("SELECT pg_create_physical_replication_slot('mine')")
	c.does("run", write(c.t, "pg.hcl", c.file()))
	c.comesToSay(generous, "data_pg has no standby, because it has standbys or replication slots", "cluster", "status")
	c.sql("SELECT pg_drop_replication_slot('mine')")
}
