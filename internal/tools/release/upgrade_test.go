//go:build long

package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/test/fsmedit"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

const postgresImage = "cube/postgres:1" // built by .ci/example-images

// shop has a website on every machine, a database on m1, and a writer on m2 that logs each acknowledged row.
const shop = `
task "web" {
  count = 3
  image = "` + helloimage.Tag + `"
  port "http" {}
  route "web.localhost" {}
}
task "db" {
  image = "` + postgresImage + `"
  env   = { POSTGRES_PASSWORD = "test" }
  port "sql" { to = 5432 }
  volume "data" { destination = "/var/lib/postgresql" }
  constraint {
    attribute = "node.name"
    value     = "m1"
  }
}
task "writer" {
  image   = "` + postgresImage + `"
  env     = { PGHOST = "db", PGUSER = "postgres", PGPASSWORD = "test" }
  command = "bash"
  args = ["-c", <<-SCRIPT
    until psql -qc 'create table if not exists orders (n int)'; do sleep 1; done
    for ((n = 1; ; n++)); do
      timeout 20 psql -qc "insert into orders values ($n)" && echo "acknowledged $n"
      sleep 0.2
    done
    SCRIPT
  ]
  ephemeral_disk { destination = "/var/lib/postgresql" }
  constraint {
    attribute = "node.name"
    value     = "m2"
  }
}
`

// TestUpgradeWithPowerCut upgrades three busy machines to a release with a newer FSM version. On the way, the machine
// with the database loses power. Nobody does more than install the packages and switch that machine on again.
func TestUpgradeWithPowerCut(t *testing.T) {
	s := suite{guide: readGuide(t), releases: t.TempDir()}
	buildRelease(t, s.releases, oldest)
	buildRelease(t, s.releases, newest, "GOFLAGS="+os.Getenv("GOFLAGS")+" -overlay="+fsmedit.NextVersion(t))
	all := s.startShop(t)
	m1, m2, m3 := all[0], all[1], all[2]
	before := []string{m1.containers(), m2.containers(), m3.containers()}
	leaveM1, leaveM2, leaveM3 := m1.visit(), m2.visit(), m3.visit()
	stopWriting := m2.writeSecrets()

	t.Log("Two machines are upgraded at once, and keep the old rules")
	check(t, s.upgrade(t, newest, m1.machine, m2.machine).Wait())
	expectRollingRestart(t, newest, m1.machine, m2.machine)
	m1.await("cube node eligibility -disable -reason before m3", "")
	awaitReason(all, "m3", "before")
	m2.awaitNewRow()
	expectAll(t, "m1's containers", m1.containers(), before[0])

	t.Log("m1 loses power, and the last upgrade waits for it")
	leaveM1()
	m1.cutPower()
	m3.await("cube server members", `m1 .* failed `)
	last := s.upgrade(t, newest, m3.machine)
	m3.await("cat /tmp/upgrade.log", `Waiting: .*m1`)
	m3.expectAgent(oldest)

	t.Log("The power returns, the upgrade ends, and the new rules apply")
	m1.powerOn()
	check(t, last.Wait())
	for _, m := range all {
		m.await("cat /var/lib/cube/server/marker.json", fmt.Sprintf(`,"%d\.`, fsm.LatestVersion+1))
		m.expectAgent(newest)
	}
	m2.awaitNewRow()
	waittest.Eventually(t, "m1 serves visitors", patience, m1.fetchRoute)
	m1.await("cube node eligibility -disable -reason after m2", "")
	awaitReason(all, "m2", "after!")

	t.Log("The old package doesn't restart the agent. The new one replays the log, each part under its own rules")
	expect(t, m3.run(s.withFiles(t, oldest, "dpkg --install")), `written by a newer version.*Install Cube 0\.1\.0 `)
	m3.expectAgent(newest)
	agent := m3.unit("MainPID")
	check(t, s.upgrade(t, newest, m3.machine).Wait())
	m3.run("test ! -e /proc/" + agent)
	awaitReason(all, "m2", "after!")
	awaitReason(all, "m3", "before")

	t.Log("Nothing was lost or restarted")
	leaveM2()
	leaveM3()
	secrets := stopWriting()
	m2.run("echo value | cube secret set last")
	for _, m := range all {
		stored := m.await(`cube secret list -stale -t '{{range .}}{{println .Name}}{{end}}'`, `(?s).*last.*`)
		expectAll(t, m.name+"'s secrets", stored, secrets)
	}
	rows := m2.run(acknowledgedRows)
	expectAll(t, "the rows", m2.run("docker exec "+writerContainer+" psql -Atc 'select n from orders'"), rows)
	expectAll(t, "m2's containers", m2.containers(), before[1])
	expectAll(t, "m3's containers", m3.containers(), before[2])
	m1.await("cube cluster status", `(?s)3 of 3 voters healthy.*Jobs += 3 running\n`)
}

// startShop sets up three machines with the oldest release, each a server, a client and an edge, and runs the shop.
func (s suite) startShop(t *testing.T) (all []*containerHost) {
	_, err := helloimage.Ensure(t.Context())
	check(t, err)
	network := newNetwork(t)
	for _, name := range []string{"m1", "m2", "m3"} {
		m := bootContainerHost(t, s.releases, network, name)
		m.load(helloimage.Tag)
		m.run(s.withFiles(t, oldest, "dpkg --install"))
		all = append(all, m)
	}
	m1, m2 := all[0], all[1]
	m1.load(postgresImage)
	m2.load(postgresImage)
	m1.run(s.block(t, "systemctl enable"))
	for _, m := range all[1:] {
		m.run(fmt.Sprintf("echo 'join = [%q]' >>/etc/cube/cube.hcl\n%s", m1.address, s.block(t, "systemctl enable")))
		m1.run(m.await(s.block(t, "journalctl"), `run: (cube .*)`))
	}
	m1.await("cube operator raft list-peers", threeVoters)
	m1.await("cube cluster status", `3 ready`)
	m1.run("cube task run - <<'EOF'" + shop + "EOF")
	for _, m := range all {
		waittest.Eventually(t, m.name+" serves visitors", patience, m.fetchRoute)
	}
	m2.awaitNewRow()
	// The image doesn't sync the configuration that it writes at its first start.
	m1.run("sync --file-system /var/lib/cube")
	return all
}

const (
	writerContainer  = "$(docker ps --quiet --filter name=writer)"
	acknowledgedRows = "docker logs " + writerContainer + " 2>&1 | sed -n 's/^acknowledged //p'"
)

// awaitNewRow waits until the database has acknowledged another row to the writer on this machine.
func (h *containerHost) awaitNewRow() {
	h.t.Helper()
	count := h.run(acknowledgedRows + " | wc -l")
	h.await("test $("+acknowledgedRows+" | wc -l) -gt "+count, "")
}

// awaitReason waits until each server's own state has this reason for the node's eligibility.
func awaitReason(servers []*containerHost, node, reason string) {
	for _, m := range servers {
		m.t.Helper()
		m.await("cube node status -stale -t '{{.EligibilityReason}}' "+node, `\A`+reason+`\z`)
	}
}

// expectAll checks that want has lines, and that got has each of them.
func expectAll(t *testing.T, what, got, want string) {
	t.Helper()
	have := strings.Split(got, "\n")
	lines := strings.Split(expect(t, want, `(?s).+`), "\n")
	t.Logf("%s: looking for %d", what, len(lines))
	missing := slices.DeleteFunc(lines, func(line string) bool { return slices.Contains(have, line) })
	if len(missing) > 0 {
		t.Errorf("%s lack %q:\n%s", what, missing, got)
	}
}

// repeat calls f again and again, until stop is called or the test ends.
func repeat(t *testing.T, pause time.Duration, f func()) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for signal.Pause(ctx, pause) {
			f()
		}
	})
	t.Cleanup(running.Wait)
	return func() {
		cancel()
		running.Wait()
	}
}

// visit sends visitors to the machine's edge until leave is called. Each of them must be served.
func (m *machine) visit() (leave func()) {
	return repeat(m.t, 50*time.Millisecond, func() {
		if err := m.fetchRoute(); err != nil && m.t.Context().Err() == nil {
			m.t.Errorf("a visitor of %s at %s: %v", m.name, time.Now().Format(time.TimeOnly), err)
		}
	})
}

// writeSecrets creates one secret after another. stop returns a line for each that was acknowledged.
func (m *machine) writeSecrets() (stop func() string) {
	var acknowledged []string
	end := repeat(m.t, 500*time.Millisecond, func() {
		name := fmt.Sprint("write-", len(acknowledged))
		if _, err := m.try("echo value | cube secret set " + name); err == nil {
			acknowledged = append(acknowledged, name)
		}
	})
	return func() string {
		end()
		return strings.Join(acknowledged, "\n")
	}
}
