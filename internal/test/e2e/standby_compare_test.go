//go:build integration && long

package e2e

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/internal/lib/signal"
	"cube/internal/test/waittest"
)

// contender is a PostgreSQL with a synchronous standby.
type contender struct {
	name, client string
	await        func() (primary, standby *process)
	waits        map[string][]time.Duration // by the role of the machine that has died
}

// TestStandbyAgainstPatroni cuts the power of ten machines with a copy for each of the two, by turns. It fails if a
// commit is lost, and logs how long commits have waited. Both run at once, so a cut that hits both counts for both.
func TestStandbyAgainstPatroni(t *testing.T) {
	c := newPair(t, "18", "cube/etcd:1", "cube/patroni:1")
	defer c.explain()
	c.runClient("patroni-client", "patroni")
	c.does("node", "eligibility", "-disable", "app")
	c.setSecret(0, "patroni-password", pairPassword)
	c.does("run", "-var", "etcd_image=cube/etcd:1", examplesDir+"etcd/etcd.hcl")
	c.does("run", "-var", "image=cube/patroni:1", examplesDir+"patroni/patroni.hcl")
	c.does("node", "eligibility", "-enable", "app") // Their volumes now keep them on the other three.
	both := []*contender{
		{name: "Cube", client: "client", await: c.awaitStandby, waits: map[string][]time.Duration{}},
		{name: "Patroni", client: "patroni-client", await: c.awaitPatroni, waits: map[string][]time.Duration{}},
	}
	for _, goal := range []struct {
		role  string
		count int
	}{{"primary", 3}, {"primary and leader", 3}, {"standby", 2}, {"standby and leader", 2}} {
		for turn := range 2 * goal.count {
			if x := both[turn%2]; len(x.waits[goal.role]) < goal.count {
				c.cutPowerOf(x, goal.role, both)
			}
		}
	}
	for _, x := range both {
		for _, role := range slices.Sorted(maps.Keys(x.waits)) {
			t.Logf("RESULT %s, %s: %s", x.name, role, slices.Sorted(slices.Values(x.waits[role])))
		}
	}
}

func (c *pair) cutPowerOf(x *contender, role string, both []*contender) {
	victim, standby := x.await()
	if strings.HasPrefix(role, "standby") {
		victim = standby
	}
	suffix := strings.TrimPrefix(strings.TrimPrefix(role, "primary"), "standby")
	for range 20 {
		leader := c.leader()
		if (leader == victim) == (suffix != "") {
			break
		}
		leader.end(c.t, syscall.SIGTERM)
		leader.start(c.t)
		c.awaitAll()
	}
	roles := map[*contender]string{}
	for _, y := range both {
		primary, standby := y.await()
		roles[y] = map[*process]string{primary: "primary", standby: "standby"}[victim]
	}
	signal.Pause(c.t.Context(), 10*time.Second) // Agents that have just started give each other more time.
	if c.leader() == victim {
		suffix = " and leader"
	} else {
		suffix = ""
	}
	c.avoid(victim)
	cut := time.Now()
	c.powerOff(victim)
	for _, y := range both {
		wait := c.awaitCommits(y.client, cut, cut.Add(3*time.Second))
		c.t.Logf("%s has lost %s, its %s%s: %s", y.name, victim.name, roles[y], suffix, wait)
		if roles[y] != "" {
			y.waits[roles[y]+suffix] = append(y.waits[roles[y]+suffix], wait)
		}
	}
	c.switchOn(victim)
}

// awaitPatroni waits until etcd knows that the replica is synchronous.
func (c *pair) awaitPatroni() (primary, standby *process) {
	const script = `docker exec $(docker ps -qf label=cube.job=patroni) bash -c 'for role in primary synchronous; do
		{ printf "GET /$role HTTP/1.0\r\n\r\n" >&3; head -1 <&3; } 3<>/dev/tcp/127.0.0.1/8008 | grep -q 200 && echo $role
	done'`
	waittest.Eventually(c.t, "Patroni has a synchronous standby", generous, func() error {
		signal.Pause(c.t.Context(), time.Second) // Each look starts a process.
		found := map[string]*process{}
		for _, p := range c.all {
			role, _ := p.host.try(script) // One machine has no member.
			found[role] = p
		}
		primary, standby = found["primary"], found["synchronous"]
		if primary == nil || standby == nil {
			return fmt.Errorf("the members say %q", slices.Collect(maps.Keys(found)))
		}
		return nil
	})
	c.comesToSay(generous, "3", "task", "status", "-t", "{{.Summary.Healthy}}", "etcd")
	return primary, standby
}

// TestStandbyThroughput runs pgbench by turns on Cube's primary, and on one that was set up with Docker alone. That has
// no backups, and replicates over the machines' own network without encryption.
func TestStandbyThroughput(t *testing.T) {
	c := newPair(t, "18")
	c.does("task", "stop", "client")
	primary, standby := c.awaitStandby()
	const run = "docker run -d --name plain --network host -u postgres -e PGPORT=5544 -e POSTGRES_PASSWORD=x "
	primary.host.sh(t, run+`cube/postgres:18 -c 'synchronous_standby_names=walreceiver'
		until docker exec plain pg_isready -qh 127.0.0.1; do sleep 0.5; done
		docker exec plain sh -c 'echo host replication all all scram-sha-256 >>$PGDATA/pg_hba.conf; pg_ctl reload'`)
	standby.host.sh(t, run+`cube/postgres:18 sh -c 'PGPASSWORD=x pg_basebackup -h %s -D $PGDATA -R -c fast &&
		chmod 700 $PGDATA && exec postgres'`, primary.host.ip)
	containers := []string{"$(docker ps -qf label=cube.task=pg)", "plain"}
	for _, container := range containers {
		primary.host.sh(t, "docker exec %s pgbench -iqs 8 2>&1", container)
	}
	tps := func(container string, clients int) float64 {
		out := primary.host.sh(t, "docker exec %s pgbench -nc %d -T 8", container, clients)
		n, err := strconv.ParseFloat(regexp.MustCompile(`tps = (\S+)`).FindStringSubmatch(out)[1], 64)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	for _, clients := range []int{1, 8} {
		for range 3 {
			c.awaitStandby()
			cube, plain := tps(containers[0], clients), tps(containers[1], clients)
			t.Logf("RESULT %d clients: %.0f against %.0f transactions a second, %.2f", clients, cube, plain, cube/plain)
		}
	}
	c.says(0, "with every commit", "status", "pg")
}
