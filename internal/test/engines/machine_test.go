//go:build long

package engines

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

const patience = 2 * time.Minute

// engine is a container engine from a Debian release.
type engine struct {
	name    string
	release string // selects one of the images that .ci/engine-machines builds
	start   string // a script that serves the Docker API on $DOCKER_HOST
	// reports is a pattern for the version and the storage driver that the agent must detect.
	reports string
}

// nestCgroups lets an engine create cgroups below the container's own. With cgroup v2, a cgroup can't have both
// processes and controllers for its children.
const nestCgroups = `for d in $(findmnt -Rnlo target /sys); do mount -o remount,bind,rw $d; done
if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
	mkdir /sys/fs/cgroup/init
	echo $$ >/sys/fs/cgroup/init/cgroup.procs
	echo 1 >/sys/fs/cgroup/init/cgroup.procs
	for c in $(cat /sys/fs/cgroup/cgroup.controllers); do echo +$c >/sys/fs/cgroup/cgroup.subtree_control; done
fi
`

// machine is a container that runs an engine and an agent. It has no network, so it can't reach a registry.
type machine struct {
	*testing.T
	id     string
	socket string // the engine's address, as seen from the host
}

func execute(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*patience)
	defer cancel()
	out, err := exec.CommandContext(ctx, args[0], args[1:]...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%q: %w\n%s", args, err, out)
	}
	return strings.TrimSpace(string(out)), err
}

// boot starts a machine that has the given directory at /shared, and waits for its engine.
func boot(t *testing.T, e engine, shared string) *machine {
	socket := "/" + e.name + ".sock"
	// The engines keep their data in volumes, because overlayfs can't be stacked on the container's own overlayfs.
	id, err := execute(t.Context(), "docker", "create", "--pull=never", "--init", "--network=none",
		"--cap-add=SYS_ADMIN", "--cap-add=NET_ADMIN", "--cap-add=SYS_PTRACE", "--cap-add=DAC_READ_SEARCH",
		"--security-opt=apparmor=unconfined", "--security-opt=seccomp=unconfined",
		"--security-opt=systempaths=unconfined", "--cgroupns=private", "--tmpfs=/run:exec",
		"--volume=/var/lib/docker", "--volume=/var/lib/containers", "--volume="+shared+":/shared",
		"--volume="+cubeBinary(t)+":/usr/local/bin/cube:ro", "--workdir=/src",
		"--volume="+filepath.Dir(cubeBinary(t))+":/built:ro",
		"--env=DOCKER_HOST=unix:///shared"+socket,
		"cube/engine-machine:"+e.release, "sh", "-ec", nestCgroups+e.start)
	if err != nil {
		t.Fatal(err)
	}
	m := &machine{T: t, id: id, socket: "unix://" + shared + socket}
	t.Cleanup(m.remove)
	if _, err := execute(t.Context(), "docker", "start", id); err != nil {
		t.Fatal(err)
	}
	m.await("test -S /shared"+socket+"; docker images", "")
	return m
}

func (m *machine) remove() {
	ctx := context.Background()
	if m.Failed() {
		log, err := execute(ctx, "docker", "logs", "--tail=15", m.id)
		m.Logf("the engine's log (%v):\n%s", err, log)
		log, err = execute(ctx, "docker", "exec", m.id, "tail", "-n30", "/agent.log")
		m.Logf("the agent's log (%v):\n%s", err, log)
	}
	if _, err := execute(ctx, "docker", "rm", "--force", "--volumes", m.id); err != nil {
		m.Error(err)
	}
}

// try runs a shell script as root and returns everything that it printed.
func (m *machine) try(script string) (string, error) {
	return execute(m.Context(), "docker", "exec", m.id, "bash", "-eo", "pipefail", "-c", "exec 2>&1\n"+script)
}

// expect runs a script, which must succeed and print a match for pattern. It returns the pattern's last group.
func (m *machine) expect(script, pattern string) string {
	m.Helper()
	found, err := m.match(script, pattern)
	if err != nil {
		m.Fatal(err)
	}
	return found
}

func (m *machine) run(script string) string {
	m.Helper()
	return m.expect(script, `(?s).*`)
}

// await is like expect, but repeats the script until it passes.
func (m *machine) await(script, pattern string) string {
	m.Helper()
	deadline := time.Now().Add(patience)
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for ; ; <-tick.C {
		found, err := m.match(script, pattern)
		if err == nil {
			return found
		} else if time.Now().After(deadline) {
			m.Fatal(err)
		}
	}
}

func (m *machine) match(script, pattern string) (string, error) {
	out, err := m.try(script)
	if err != nil {
		return "", err
	}
	match := regexp.MustCompile(pattern).FindStringSubmatch(out)
	if match == nil {
		return "", fmt.Errorf("%s printed no match for %q:\n%s", script, pattern, out)
	}
	return match[len(match)-1], nil
}
