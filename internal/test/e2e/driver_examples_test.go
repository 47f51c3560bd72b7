//go:build integration && long

package e2e

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"cube/internal/test/waittest"
)

// driverExamples runs the examples for exec, java and qemu on a node without Docker.
type driverExamples struct {
	*site
	dir string // holds the task files and their artifacts
}

// TestDriverExamples is not parallel, because an emulated guest needs a core to itself.
func TestDriverExamples(t *testing.T) {
	e := newDriverExamples(t)
	node := e.servers[0]
	jobs := []string{"vm", "api", "server"}
	for _, version := range []string{"one", "two"} {
		e.shell(`printf $1 | tee version | tee -a disk.qcow2 >>server
			jar -c -f api.jar -e Api Api.class version`, version)
		e.together(
			[]string{"run", "-var", "emulate=true", "-var", "greeting=" + version, e.dir + "/vm.hcl"},
			[]string{"run", e.dir + "/api.hcl"}, []string{"run", e.dir + "/server.hcl"})
		e.serve(version)
	}

	e.shell("rm api.jar server && mv disk.qcow2 probe.qcow2") // leave nothing to upload
	e.together([]string{"task", "revert", "vm", "1"}, []string{"task", "revert", "api", "1"},
		[]string{"task", "revert", "server", "1"})
	e.serve("one")

	const processes = "pgrep -x 'java|server|qemu-system-x86'"
	var before string
	waittest.Eventually(e.t, "the old versions have stopped", generous, func() error {
		before = node.host.sh(t, processes)
		if len(strings.Fields(before)) != len(jobs) {
			return errors.New(before)
		}
		return nil
	})
	e.shell("cp cube cube.new && echo new >>cube.new && mv cube.new cube")
	node.end(t, syscall.SIGTERM)
	node.start(t)
	waittest.Eventually(e.t, "the node is ready", generous, func() error { return e.nodesReady(1) })
	e.serve("one")
	e.checkGuestNetwork()
	if after := node.host.sh(t, processes); after != before {
		t.Errorf("the processes were %q before the upgrade, and are now %q", before, after)
	}

	stopped := time.Now().Format(time.RFC3339) // earlier versions have also shut down
	e.says(0, "The guest has booted", "task", "logs", "vm")
	for _, job := range jobs {
		e.does("task", "stop", job)
	}
	e.comesToSay(generous, "The guest has shut down cleanly", "task", "logs", "-since", stopped, "vm")
}

func newDriverExamples(t *testing.T) *driverExamples {
	e := &driverExamples{&site{fleet: &fleet{t: t}, router: newRouter(t)}, t.TempDir()}
	e.shell(`cp "$1" cube && cp "$2" server
		cp "$OLDPWD/$3"{exec,java,qemu}/*.hcl .
		cp "$OLDPWD/../../../bin/guest/disk.qcow2" . # 'make tools' builds it
		javac -d . "$OLDPWD/testdata/Api.java"`, binary, helloBinary, examplesDir)
	host := e.router.attach(t, "n1", 1)
	config := write(t, "agent.hcl", "client {\n  sandbox = true\n}\n")
	e.servers = []*process{{name: "n1", exe: e.dir + "/cube", host: host, bind: host.ip, dir: e.dir + "/data",
		log: &lockedBuffer{}, args: []string{"-server", "-client", "-edge", "-config", config}}}
	t.Cleanup(e.logFailure)
	e.servers[0].start(t)
	waittest.Eventually(e.t, "the node is ready", generous, func() error { return e.nodesReady(1) })
	return e
}

// shell runs a script in e.dir.
func (e *driverExamples) shell(script string, args ...string) {
	e.t.Helper()
	cmd := exec.Command("bash", append([]string{"-ec", `cd "$0"; ` + script, e.dir}, args...)...)
	if out, err := cmd.CombinedOutput(); err != nil {
		e.t.Fatalf("%s: %v: %s", script, err, out)
	}
}

// together runs several cube commands at the same time.
func (e *driverExamples) together(commands ...[]string) {
	e.t.Helper()
	errs := make([]error, len(commands))
	var running sync.WaitGroup
	for i, args := range commands {
		running.Go(func() { _, errs[i] = e.said(0, "", args...) })
	}
	running.Wait()
	if err := errors.Join(errs...); err != nil {
		e.t.Fatal(err)
	}
}

// serve waits until all routes lead to the given version.
func (e *driverExamples) serve(version string) {
	e.t.Helper()
	for job, want := range map[string]string{"vm": version, "api": version + " with 192 MiB", "server": ""} {
		waittest.Eventually(e.t, job+" serves version "+version, generous, func() error {
			got, err := e.router.try("curl -fsS -m 10 --connect-to ::10.77.0.1:80 http://%s.localhost", job)
			if err == nil && !strings.Contains(got, want) {
				return fmt.Errorf("got %q, want %q", got, want)
			}
			return err
		})
	}
	e.comesToSay(generous, version, "task", "exec", "server", "--", "tail", "-c3", "/artifacts/server")
}

// checkGuestNetwork boots a guest that calls another task by its name, and then tries the node's loopback, to which
// QEMU's gateway leads.
func (e *driverExamples) checkGuestNetwork() {
	host := e.servers[0].host
	host.daemon(e.t, helloBinary, "-listen", "127.0.0.1:7000")
	host.sh(e.t, "curl -fsS --retry 10 --retry-connrefused 127.0.0.1:7000")
	e.shell(`echo "$1" >probe.hcl`, `task "probe" {
  driver = "qemu"
  artifact "disk" { source = "./probe.qcow2" }
  resources { memory = 512 }
  config {
    disk      = "disk"
    emulate   = true
    user_data = <<-END
      until wget -qO- vm; do sleep 1; done
      timeout 3 wget -qO- 192.0.2.2:7000 || echo "The loopback is closed"
      echo "The probe is done"
    END
  }
}`)
	e.does("run", "-detach", e.dir+"/probe.hcl")
	e.comesToSay(generous, "The probe is done", "task", "logs", "probe")
	e.says(0, "The loopback is closed", "task", "logs", "probe")
	e.does("task", "stop", "probe")
}
