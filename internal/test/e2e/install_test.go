//go:build integration && long

package e2e

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"cube/internal/lib/signal"
	"cube/internal/test/waittest"
)

const (
	installOne   = "cube install root@10.77.0.1"
	installThree = installOne + " root@10.77.0.2 root@10.77.0.3"

	// installedApp has a site, and a task whose volume is on m2.
	installedApp = `task "web" {
  image = "cube.internal/cube/hello:1"
  count = 2
  port "http" { to = 8080 }
  route "web.test" { tls = "off" }
}`
	taskWithVolume = `task "db" {
  image = "cube.internal/cube/hello:1"
  volume "data" { destination = "/data" }
  affinity {
    attribute = "node.name"
    value     = "m2"
    weight    = 100
  }
}`
)

// installing is a laptop with four bare machines.
type installing struct {
	t              *testing.T
	router         *machine
	laptop         *reader
	m1, m2, m3, m4 *rentedMachine
}

// TestInstall takes bare machines to a cluster of one, two and three, and upgrades that.
func TestInstall(t *testing.T) {
	older, newer := buildPackage(t, "0.1.0"), buildPackage(t, "0.2.0")
	in := &installing{t: t, router: newRouter(t)}
	in.laptop = newLaptop(t, in.router, older)
	in.laptop.host.withDocker(t)
	for i, m := range []**rentedMachine{&in.m1, &in.m2, &in.m3, &in.m4} {
		*m = rentMachine(t, in.router, in.laptop, i+1)
	}
	in.refuseUnfitMachine()
	in.startOneMachine()
	if got := in.m1.sh(t, "docker info --format {{.LiveRestoreEnabled}}"); got != "true" {
		t.Errorf("Docker's live restore is %s", got)
	}
	in.addSecondWithSudo()
	in.addThird()
	in.refuseForeignCluster()
	in.rejoin()
	in.upgrade(newer)

	if said := in.laptop.run("cat ~/ssh.log") + in.m2.sh(t, "journalctl -t sudo"); strings.Contains(said, "cube1-") {
		t.Errorf("an invitation was in a command line:\n%s", said)
	}
	for _, m := range []*rentedMachine{in.m1, in.m2, in.m3} {
		if left := m.sh(t, "ls /usr/lib"); strings.Contains(left, "cube") {
			t.Errorf("%s still has temporary files:\n%s", m.name, left)
		}
	}
}

// expect runs a script on the laptop, and checks its exit code and parts of its output.
func (in *installing) expect(code int, script string, want ...string) string {
	in.t.Helper()
	out := in.laptop.runWithin(10*time.Minute, script+"\necho exit code $?")
	in.t.Logf("$ %s\n%s", script, out)
	for _, text := range append(want, fmt.Sprintf("exit code %d\n", code)) {
		if !strings.Contains(out, text) {
			in.t.Fatalf("want %q in that output", text)
		}
	}
	return out
}

// block closes ports of a machine, as its provider's firewall would, until open is called.
func (in *installing) block(m *rentedMachine, match string) (open func()) {
	nft := func(rules string) { onHost(in.t, "nsenter", "--net="+string(m.network), "nft", rules) }
	nft("table inet provider { chain in { type filter hook prerouting priority -500; " + match + " drop; }; }")
	return func() { nft("delete table inet provider") }
}

func (in *installing) refuseUnfitMachine() {
	t, m1 := in.t, in.m1
	in.expect(1, "cube install root@10.77.0.77", "Check that 'ssh root@10.77.0.77' works")
	in.expect(1, installOne+" -package /nowhere", "make package")
	in.expect(1, installOne+" -package ~/key", "no package of Cube")
	in.expect(1, installOne+" root@10.77.0.1", "the same machine")

	m1.sh(t, "cp /usr/lib/os-release /root; echo 'ID=fedora PRETTY_NAME=Fedora' >/usr/lib/os-release")
	in.expect(1, installOne, `"Fedora" is not supported`)
	m1.sh(t, `mv /root/os-release /usr/lib; printf '#!/bin/sh\necho restic 0.9.6' | install /dev/stdin /usr/local/bin/restic`)
	in.expect(1, installOne, "0.9.6")
	m1.sh(t, "rm /usr/local/bin/restic")

	var webServer net.Listener
	err := inNamespace(string(m1.network), func() (err error) {
		webServer, err = net.Listen("tcp", ":80")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	in.expect(1, installOne, "another program listens on port 80")
	webServer.Close()

	open := in.block(m1, "tcp dport {443, 5556}")
	in.expect(1, installOne, "closed to this computer on 5556/tcp", "closed to this computer on 443/tcp")
	open()
	in.expect(0, installOne+" -plan", "install Docker, restic, Cube 0.1.0; start a new cluster")
	m1.sh(t, "test ! -e /usr/bin/cube; test ! -e /usr/bin/docker; test ! -e /etc/cube")
}

var progressLine = regexp.MustCompile(`^(?:==>|   ) [\d:]{8} (.*)`)

// interruptEachStep repeats a command until it ends by itself. Each run is killed during the first step that no earlier
// run has reached. began is called with each of those.
func (in *installing) interruptEachStep(command string, began func(step string)) {
	seen := map[string]bool{}
	for range 40 {
		cmd := in.laptop.command("bash", "-c", "exec "+command+" 2>&1")
		in.laptop.place(cmd)
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		out, err := cmd.StdoutPipe()
		if err == nil {
			err = in.laptop.host.start(cmd)
		}
		if err != nil {
			in.t.Fatal(err)
		}
		said, killed := "", false
		for lines := bufio.NewScanner(out); !killed && lines.Scan(); {
			said += lines.Text() + "\n"
			if step := progressLine.FindStringSubmatch(lines.Text()); step != nil && !seen[step[1]] {
				seen[step[1]], killed = true, true
				began(step[1])
				signal.Pause(in.t.Context(), 100*time.Millisecond) // Most steps are under way by then.
				syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
			}
		}
		err = cmd.Wait()
		in.t.Logf("$ %s\n%s", command, said)
		if err == nil {
			return
		}
		if !killed {
			in.t.Fatalf("the command failed by itself: %v", err)
		}
	}
	in.t.Fatal("the command never ends")
}

func (in *installing) startOneMachine() {
	// As at a first boot, another program is installing packages.
	lock, err := os.Create(in.m1.path("/var/lib/dpkg/lock-frontend"))
	if err == nil {
		err = unix.FcntlFlock(lock.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK})
	}
	if err != nil {
		in.t.Fatal(err)
	}
	in.interruptEachStep(installOne, func(step string) {
		if strings.Contains(step, "waiting for another program") {
			lock.Close()
		}
	})
	if lock.Close() == nil {
		in.t.Error("the command didn't wait for the lock")
	}
	in.expect(0, installOne, "nothing to do", "1 server and 1 node")
	in.expect(0, "cube image push cube/hello:1; cube run - <<'E'\n"+installedApp+"\nE", "2 of 2")
}

// typing returns a script that runs a command in a terminal, and types the password at each prompt.
func typing(password, command string) string {
	return fmt.Sprintf(`rm -f ~/keys; mkfifo ~/keys; set -o pipefail
		script -qec '%s' /dev/null <>~/keys | { while IFS= read -rd : said; do
			printf %%s: "$said"; case $said in *"Password for"*) echo %s >~/keys; esac
		done; echo "$said"; }`, command, password)
}

// addSecondWithSudo adds a machine that already runs a container in Docker.
func (in *installing) addSecondWithSudo() {
	t, m2 := in.t, in.m2
	m2.sh(t, "apt-get update; apt-get install -y docker.io; systemctl start docker")
	m2.importHello(t)
	m2.sh(t, "docker run --detach --name own cube/hello:1")
	const started = "docker inspect --format '{{.State.StartedAt}} {{.State.Running}}' own"
	before := m2.sh(t, started)

	const command = installOne + " worker-2"
	in.expect(1, command, "sudo needs a password")
	in.expect(1, typing("wrong", command), "cannot become root", "incorrect")
	in.expect(0, typing("secret", command), "Password for sudo on worker-2",
		"install restic, Cube 0.1.0; join as a client and an edge", "1 server and 2 nodes")
	if after := m2.sh(t, started); after != before {
		t.Errorf("the machine's own container was %q, and is %q", before, after)
	}
	in.expect(0, `cube status web | awk '/^web\[.* running /{print $3}' | sort -u | xargs`, "m1 m2")
	in.expect(0, "cube run - <<'E'\n"+taskWithVolume+"\nE", "1 of 1")
}

// identityOfM2 returns what must survive all that follows: the node's ID, its volume and its task.
func (in *installing) identityOfM2() string {
	return in.laptop.run("cube node status -t '{{.ID}}' m2; cube volume list -t '{{range .}}{{.Name}} {{.NodeName}} {{.Made.At}}{{end}}'") +
		in.m2.sh(in.t, "docker inspect --format '{{.Id}} {{.State.StartedAt}}' $(docker ps -q --filter name=db)")
}

func (in *installing) addThird() {
	before := in.identityOfM2()
	open := in.block(in.m1, "ip saddr 10.77.0.3 udp dport 5558")
	in.expect(1, installThree, "10.77.0.1 is closed to 10.77.0.3 on 5558/udp", "Nothing was changed")
	open()

	// m3's agent fails, after m2 has become a server. Two voters would be less safe than one.
	in.m3.breakAgent()
	in.expect(1, installThree, "10.77.0.3: its agent has failed")
	const voters = "cube cluster status -t '{{len .Servers}} servers, {{.Voters}} voter'"
	in.expect(0, "for i in $(seq 25); do sleep 1; "+voters+"; done | tail -n 1", // A server normally votes by then.
		"2 servers, 1 voter")
	in.m3.repairAgent()

	in.interruptEachStep(installThree, func(string) {})
	in.expect(0, "cube cluster status", "3 of 3 voters healthy", "3 ready")
	if after := in.identityOfM2(); after != before {
		in.t.Errorf("m2 had %q, and has %q", before, after)
	}
}

const brokenUnit = "/etc/systemd/system/cube.service.d/broken.conf"

func (m *rentedMachine) breakAgent() {
	m.sh(m.t, `printf '[Service]\nExecStartPre=/bin/false\n' | install -D -m 644 /dev/stdin %s; systemctl daemon-reload`,
		brokenUnit)
}

func (m *rentedMachine) repairAgent() { m.sh(m.t, "rm %s; systemctl daemon-reload", brokenUnit) }

func (in *installing) refuseForeignCluster() {
	in.expect(0, "cube install root@10.77.0.4", "1 server and 1 node")
	in.expect(1, installOne+" root@10.77.0.4", "belong to two clusters")
	in.m4.sh(in.t, "cube uninstall -yes")
	in.expect(0, installOne+" -client root@10.77.0.4", "join as a plain client", "3 servers and 4 nodes")
	in.expect(0, "cube node status -t '{{.Edge}}' m4", "<nil>")
}

// rejoin gives up a server, which then comes back. It is named first, so its own view must not decide.
func (in *installing) rejoin() {
	in.m3.sh(in.t, "systemctl stop cube")
	in.expect(0, "until cube node status | grep -q ' m3 .* down '; do sleep 1; done; cube node recover -machine-is-off m3 m3")
	in.m3.sh(in.t, "systemctl start cube || true") // A server that learns of its removal may exit.
	const command = "cube install root@10.77.0.3 root@10.77.0.1 root@10.77.0.2"
	in.expect(1, command, "it was removed", "add -yes")
	in.expect(0, command+" -yes", "join as a server", "3 servers and 4 nodes")
}

func (in *installing) upgrade(newer string) {
	upgrade := newer + "/" + installThree
	const versions = `cube server members -t '{{range .}}{{.Name}}={{.Version}}{{println}}{{end}}' | sort | xargs`
	before, leave := in.identityOfM2(), in.visit()
	in.expect(1, upgrade, "upgrade from 0.1.0 to 0.2.0", "add -yes")

	in.m2.sh(in.t, `echo 'log_level = "loud"' >/etc/cube/z.hcl`)
	in.expect(1, upgrade+" -yes", "10.77.0.2: the new version would not start", "No further machine")
	in.expect(0, versions, "m1=0.2.0 m2=0.1.0 m3=0.1.0")

	in.m2.sh(in.t, "rm /etc/cube/z.hcl")
	in.m2.breakAgent()
	in.expect(1, upgrade+" -yes", "10.77.0.2: ", "The agent has not come back", "No further machine")
	in.expect(0, versions, "m3=0.1.0")

	in.m2.repairAgent()
	in.interruptEachStep(upgrade+" -yes", func(string) {})
	in.expect(0, versions, "m1=0.2.0 m2=0.2.0 m3=0.2.0 m4=0.1.0")
	leave()
	if after := in.identityOfM2(); after != before {
		in.t.Errorf("m2 had %q, and has %q", before, after)
	}
	in.expect(1, installThree, "newer than this command's 0.1.0")
}

// visit sends visitors to each edge until leave is called. All of them must be served.
func (in *installing) visit() (leave func()) {
	var requests []func() error
	for _, m := range []*rentedMachine{in.m1, in.m2, in.m3} {
		fetch := func() error {
			_, err := m.request(http.MethodGet, "http://web.test")
			return err
		}
		waittest.Eventually(in.t, m.name+" serves visitors", generous, fetch)
		requests = append(requests, fetch)
	}
	stop := keepRequesting(in.t, requests...)
	return func() {
		for _, err := range stop() {
			in.t.Error(err)
		}
	}
}

// keepRequesting repeats each request in a goroutine of its own, until stop is called. That returns the failures.
func keepRequesting(t *testing.T, requests ...func() error) (stop func() []error) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute)
	var running sync.WaitGroup
	failures := make([][]error, len(requests))
	for i, request := range requests {
		running.Go(func() {
			for signal.Pause(ctx, 100*time.Millisecond) {
				if err := request(); err != nil {
					failures[i] = append(failures[i], fmt.Errorf("at %s: %w", time.Now().Format(time.TimeOnly), err))
				}
			}
		})
	}
	t.Cleanup(running.Wait)
	return func() []error {
		cancel()
		running.Wait()
		return slices.Concat(failures...)
	}
}
