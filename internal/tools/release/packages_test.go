//go:build long

package main

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/internal/test/hello/helloimage"
	"cube/internal/test/released"
	"cube/internal/test/waittest"
)

// rpm refuses to downgrade, so upgrading through these versions also checks their order.
const oldest, middle, newest = "0.1.0-dev", "0.1.0-rc1", "0.1.0"

// first stands for the first release, which has the same version number as oldest.
const first = "first"

// threeVoters matches the output of 'cube operator raft list-peers'.
const threeVoters = `(?s)( true .*){3}`

// suite is what the package tests share.
type suite struct {
	*guide
	releases string // has a directory for each version, and the hello program
}

func TestPackages(t *testing.T) {
	s := suite{guide: readGuide(t), releases: buildReleases(t)}
	t.Run("deb", func(t *testing.T) { s.lifecycle(t, "dpkg --install", "dpkg --remove") })
	t.Run("rpm", func(t *testing.T) { s.lifecycle(t, "rpm --upgrade", "rpm --erase") })
	t.Run("refusals of dpkg", func(t *testing.T) { s.refusals(t, dpkg) })
	t.Run("refusals of rpm", func(t *testing.T) { s.refusals(t, rpm) })
	t.Run("reboot", s.reboot)
	t.Run("cluster", s.cluster)
	t.Run("image", s.image)
	t.Run("archive", s.archive)
	if t.Failed() || strings.Contains(flag.Lookup("test.run").Value.String(), "/") {
		return // Some subtests didn't run to their end.
	}
	for _, b := range s.blocks {
		if !s.used[b] {
			t.Errorf("no test runs this block of install.md:\n%s", b)
		}
	}
}

// buildReleases builds three versions, the packages of the first release, and the hello program.
func buildReleases(t *testing.T) string {
	dir := t.TempDir()
	for _, version := range []string{oldest, middle, newest} {
		buildRelease(t, dir, version)
	}
	buildFirstRelease(t, dir)
	_, err := helloimage.Binary(t.Context(), dir)
	check(t, err)
	return dir
}

// buildRelease builds the working tree, including uncommitted changes, into dir/VERSION.
func buildRelease(t *testing.T, dir, version string) {
	source, err := filepath.Abs("../../..")
	check(t, err)
	r, err := newRelease(version, "linux/"+runtime.GOARCH)
	check(t, err)
	r.commit = "0123abcd"
	r.date = time.Date(2026, 3, 1, 10, 0, 0, 0, time.UTC)
	r.nfpm, err = installNFPM(t.Context(), dir)
	check(t, err)
	_, err = build{release: r, source: source, out: filepath.Join(dir, version)}.run(t.Context())
	check(t, err)
}

// buildFirstRelease builds that commit's deb and rpm, with its own scripts, into dir/first.
func buildFirstRelease(t *testing.T, dir string) {
	r, err := newRelease(oldest, "linux/"+runtime.GOARCH)
	check(t, err)
	r.commit = released.Commit
	r.date = time.Date(2026, 1, 1, 10, 0, 0, 0, time.UTC)
	r.nfpm = filepath.Join(dir, "nfpm")
	b := build{release: r, source: released.Source(t), out: filepath.Join(dir, first)}
	binary := filepath.Join(b.out, "cube")
	check(t, b.compile(t.Context(), r.platforms[0], binary))
	check(t, b.writePackages(t.Context(), r.platforms[0], binary, nil, "deb", "rpm"))
}

// withFiles returns a script that runs a block of the guide next to the files of a version.
func (s suite) withFiles(t *testing.T, version, start string) string {
	return "cd /releases/" + version + "\n" + strings.ReplaceAll(s.block(t, start), "amd64", runtime.GOARCH)
}

// lifecycle takes one machine from its first installation to the removal of the package.
func (s suite) lifecycle(t *testing.T, install, remove string) {
	m := boot(t, s.releases, newNetwork(t), "m1")
	expect(t, m.run(s.withFiles(t, oldest, "sha256sum")), `\.deb: OK`)
	expect(t, m.run(s.withFiles(t, oldest, install)), "systemctl enable --now cube")
	expect(t, m.unit("ActiveState")+" "+m.unit("UnitFileState"), "^inactive disabled$")
	expect(t, m.run("cube version"), `Commit += 0123abcd\nDate += 2026-03-01T10:00:00Z`)

	// The agent must accept connections as soon as systemctl returns.
	m.run(s.block(t, "systemctl enable") + "\n: </dev/tcp/127.0.0.1/5555")
	m.await(s.block(t, "cube cluster status"), `1 ready`)
	out, _ := m.try("setpriv --reuid nobody env HOME=/nonexistent cube node status")
	expect(t, out, `Error.*nobody`)

	m.run(`sed -i '/^client {/a raw_exec = true' /etc/cube/cube.hcl && systemctl restart cube`)
	m.await("cube node status m1", "raw_exec +yes +yes")
	m.run(`cube task run - <<-EOF
		task "web" {
		  driver  = "raw_exec"
		  command = "/releases/hello"
		  port "http" {}
		  route "web.localhost" {}
		}
		EOF`)
	waittest.Eventually(t, "the route answers", patience, m.fetchRoute)
	const edgePID = "cat /var/lib/cube/client/edge/pid"
	task, edge := m.run("pidof hello"), m.run(edgePID)
	stillServes := func() {
		t.Helper()
		expect(t, m.run("pidof hello"), "^"+task+"$")
		check(t, m.fetchRoute())
	}

	t.Log("The agent is killed, and systemd restarts it")
	m.run("kill -KILL " + m.unit("MainPID"))
	stillServes()
	m.await("systemctl show cube --property NRestarts; systemctl is-active cube", "NRestarts=1")
	m.await("cube task status web", "running")
	stillServes()
	expect(t, m.run(edgePID), "^"+edge+"$")

	agent := m.unit("MainPID")
	m.checkReload()

	t.Log("An upgrade finds a mistake in the configuration")
	m.run(addTypo)
	expect(t, m.fails(s.withFiles(t, middle, install)), typoRefused)
	expect(t, m.unit("MainPID"), "^"+agent+"$")
	m.run(removeTypo + "\n" + s.withFiles(t, middle, install))
	m.expectAgent(middle)

	t.Log("An upgrade succeeds")
	m.run(s.withFiles(t, newest, install))
	m.expectAgent(newest)
	m.await("cube node status", ` ready .* 0\.1\.0 `)
	m.run("grep raw_exec /etc/cube/cube.hcl; systemctl is-enabled cube")
	stillServes()

	t.Log("The package is removed")
	agent = m.unit("MainPID")
	out = m.run(s.block(t, remove))
	m.run("test ! -e /usr/bin/cube -a ! -e /proc/" + agent + " -a ! -L /etc/systemd/system/*.wants/cube.service")
	expect(t, out, "still in /var/lib/cube")
	stillServes()
	m.run(expect(t, out, `raw_exec tasks .* run: (.*)`) + "\n" + expect(t, out, `edge process .* run: (.*)`))
	m.await(`grep -ls cube.service /proc/[0-9]*/cgroup | cat; pidof hello || echo none`, `\Anone\z`)
	if remove == "dpkg --remove" {
		m.run("test -e /etc/cube/cube.hcl; dpkg --purge cube; test ! -e /etc/cube")
	}

	t.Log("A new installation finds the old data")
	m.run(s.withFiles(t, newest, install) + "\n" + s.block(t, "systemctl enable"))
	m.await("cube task status", "web")
}

// reboot shuts a machine down with two tasks. One takes longer to stop than the unit allows, and depends on the other.
func (s suite) reboot(t *testing.T) {
	m := boot(t, s.releases, newNetwork(t), "m1")
	m.run(s.withFiles(t, newest, "dpkg --install") + `
		sed -i '/^client {/a raw_exec = true' /etc/cube/cube.hcl
		mkdir /etc/systemd/system/cube.service.d
		printf '[Service]\nTimeoutStopSec=10\n' >/etc/systemd/system/cube.service.d/short.conf
		install -m 666 /dev/null /stops
		systemctl enable --now cube`)
	m.await("cube node status m1", "raw_exec +yes +yes")
	m.run(`cube task run - <<-EOF
		job "shop" {
		  task "web" {
		    driver  = "raw_exec"
		    command = "sh"
		    args    = ["-c", "trap 'sleep 15; echo web >>/stops; exit' TERM; sleep 999 & wait"]
		    depends_on "db" {}
		  }
		  task "db" {
		    driver      = "raw_exec"
		    command     = "sh"
		    args        = ["-c", "trap 'echo db >>/stops; exit' USR1; sleep 999 & wait"]
		    kill_signal = "SIGUSR1"
		  }
		}
		EOF`)
	m.run("systemctl restart cube; test ! -s /stops")
	m.reboot()
	expect(t, m.run("cat /stops"), `^web\ndb$`)
	m.await("pidof sleep", `^\d+ \d+$`)
	t.Log(m.await("cube task timeline shop", `(?s).*stopped for a reboot.*`))
}

// checkReload checks that 'systemctl reload' only succeeds if the whole change has taken effect.
func (m *machine) checkReload() {
	m.t.Helper()
	const reload = "echo '%s' >/etc/cube/change.hcl; systemctl reload cube"
	for setting, reason := range map[string]string{
		`log_level = "loud"`:      `change\.hcl:1: invalid log level`,
		`http = "127.0.0.1:5599"`: "http: needs a restart",
	} {
		if _, err := m.try(fmt.Sprintf(reload, setting)); err == nil {
			m.t.Errorf("the reload of %s succeeded", setting)
		}
		m.await("journalctl -u cube", reason)
	}
	m.run(fmt.Sprintf(reload, `log_level = "debug"`))
	m.await("journalctl -u cube", "log_level: reloaded")
	m.run("rm /etc/cube/change.hcl; systemctl reload cube")
}

// fetchRoute sends a request to the task through the machine's edge.
func (m *machine) fetchRoute() error {
	r, err := http.NewRequestWithContext(m.t.Context(), "GET", "http://"+m.address, nil)
	if err != nil {
		return err
	}
	r.Host = "web.localhost"
	client := http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if body, err := io.ReadAll(response.Body); err != nil || !strings.HasPrefix(string(body), "hello from web") {
		return fmt.Errorf("the route answered %s: %q, %v", response.Status, body, err)
	}
	return nil
}

// cluster upgrades three servers at once. s2 has its API on another port, and s3 runs in the sandbox.
func (s suite) cluster(t *testing.T) {
	network := newNetwork(t)
	start := func(name, script string) *machine {
		m := boot(t, s.releases, network, name)
		m.run(s.withFiles(t, oldest, "dpkg --install") + "\n" + script)
		return m
	}
	s1 := start("s1", s.block(t, "systemctl enable"))
	join := func(name, settings string) *machine {
		adapt := strings.NewReplacer("10.0.0.1", s1.address, "client {}", settings).Replace
		m := start(name, adapt(s.block(t, "cat >")))
		s1.run(m.await(s.block(t, "journalctl"), `run: (cube .*)`))
		return m
	}
	s2, s3 := join("s2", "server {}\nhttp = \"127.0.0.1:5599\""), join("s3", "server {}")
	n1 := join("n1", "client {}")
	s1.await("cube operator raft list-peers", threeVoters)
	s1.await("cube node status", `n1 .* ready `)

	t.Log("s3 moves into the sandbox")
	const serverIDs = "cube operator raft list-peers | cut -c 1-14 | sort"
	before := s1.run(serverIDs)
	s3.run(s.block(t, "mkdir"))
	process := "/proc/" + s3.unit("MainPID")
	expect(t, s3.run("stat -c %U /var/lib/cube/server/raft.db "+process), `^cube-server\ncube-server$`)
	expect(t, s3.run("cat "+process+"/status"), `(?s)CapBnd:\s+0+\n.*Seccomp:\s+2`)
	expect(t, s3.run("cat "+process+"/mounts"), `(?m)^\S+ / \S+ ro,`)
	s3.await(serverIDs, `\A`+before+`\z`)
	t.Log(expect(t, s3.run("systemd-analyze security --offline true cube.service"), `exposure level .*: [01]\.\d`))

	t.Log("All machines are upgraded at the same moment")
	check(t, s.upgrade(t, middle, s1, s2, s3, n1).Wait())
	n1.expectAgent(middle)
	expectRollingRestart(t, middle, s1, s2, s3)

	t.Log("While s3 is down, the other servers wait. Its own upgrade doesn't start it")
	s3.run("cube server restart-lock && systemctl stop cube")
	waiting := s.upgrade(t, newest, s1, s2)
	for _, m := range []*machine{s1, s2} {
		m.await("cat /tmp/upgrade.log", `(?s)Setting up cube \(0\.1\.0\) .*Waiting: .*s3`)
	}
	check(t, s.upgrade(t, newest, s3).Wait())
	expect(t, s3.unit("ActiveState"), "^inactive$")
	s1.expectAgent(middle)
	s2.expectAgent(middle)
	s3.run("systemctl start cube")
	check(t, waiting.Wait())
	expectRollingRestart(t, newest, s1, s2, s3)
	s3.await("cube operator raft list-peers", threeVoters)
}

// upgrade begins to install a version on all the machines at once. Each has the output in /tmp/upgrade.log.
func (s suite) upgrade(t *testing.T, version string, machines ...*machine) *errgroup.Group {
	var all errgroup.Group
	script := s.withFiles(t, version, "dpkg --install") + " >/tmp/upgrade.log 2>&1"
	for _, m := range machines {
		all.Go(func() error {
			_, err := m.try(script)
			return err
		})
	}
	return &all
}

// expectRollingRestart checks that the servers run the given version, and that no two were down at the same time.
func expectRollingRestart(t *testing.T, version string, servers ...*machine) {
	t.Helper()
	for i, a := range servers {
		a.expectAgent(version)
		from, to := a.downtime()
		t.Logf("%s was down from %.2f s to %.2f s", a.name, float64(from)/1e6, float64(to)/1e6)
		for _, b := range servers[:i] {
			if otherFrom, otherTo := b.downtime(); from < otherTo && otherFrom < to {
				t.Errorf("%s and %s were down at the same time", a.name, b.name)
			}
		}
	}
}

// image uses this machine's Docker engine, so it stays off the host's network and picks names that aren't in use.
func (s suite) image(t *testing.T) {
	name := uniqueName()
	adapt := strings.NewReplacer("/releases", s.releases, "--network host", "--network none",
		"cube-server ", name+" ", "cube-server:", name+":").Replace
	sh := func(script string) (string, error) {
		return execute(t.Context(), "", nil, "bash", "-ec", adapt(script))
	}
	cleanUpWithDocker(t, "rmi", "cube-server:"+oldest)
	cleanUpWithDocker(t, "volume", "rm", name)
	cleanUpWithDocker(t, "rm", "--force", name)
	start := func() {
		_, err := sh(s.withFiles(t, oldest, "image="))
		check(t, err)
		waittest.Eventually(t, "the server leads", patience, func() error {
			if out, err := sh(s.block(t, "docker exec")); err != nil || !strings.Contains(out, " true ") {
				return fmt.Errorf("the server is not the leader: %s %v", out, err)
			}
			return nil
		})
	}
	start()
	docker(t, "exec", name, "cube", "namespace", "set", "kept", "-cpu", "1")
	expect(t, docker(t, "exec", name, "restic", "version"), "^restic 0")
	roots := filepath.Join(t.TempDir(), "roots")
	docker(t, "cp", name+":/etc/ssl/certs/ca-certificates.crt", roots)
	if text, err := os.ReadFile(roots); err != nil || strings.Count(string(text), "BEGIN CERTIFICATE") < 50 {
		t.Errorf("the image lacks root certificates: %v", err)
	}
	docker(t, "stop", "-t", "60", name)
	expect(t, docker(t, "inspect", "-f", "{{.State.ExitCode}} {{.Config.User}}", name), "^0 65532:65532$")

	t.Log("A new container finds the state in the volume")
	docker(t, "rm", name)
	start()
	expect(t, docker(t, "exec", name, "cube", "namespace", "list"), "kept")
}

func (s suite) archive(t *testing.T) {
	m := boot(t, s.releases, "none", "laptop")
	m.run(s.withFiles(t, newest, "tar "))
	expect(t, m.run("cube version -t '{{.Version}} {{.Platform}}'"), "^0.1.0 linux/"+runtime.GOARCH+"$")
}
