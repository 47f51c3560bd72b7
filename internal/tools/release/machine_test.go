//go:build long

package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"cube/internal/test/waittest"
)

const (
	machineImage = "cube/package-machine:bookworm-docker" // built by .ci/package-machine
	patience     = 2 * time.Minute
)

// machine is a container with systemd as its first process.
type machine struct {
	t       *testing.T
	name    string
	id      string
	address string
}

func docker(t *testing.T, args ...string) string {
	t.Helper()
	out, err := execute(t.Context(), "", nil, "docker", args...)
	check(t, err)
	return out
}

func cleanUpWithDocker(t *testing.T, args ...string) {
	t.Cleanup(func() {
		if _, err := execute(context.Background(), "", nil, "docker", args...); err != nil {
			t.Error(err)
		}
	})
}

func uniqueName() string { return "cube-packages-" + strings.ToLower(rand.Text()[:8]) }

func newNetwork(t *testing.T) string {
	network := docker(t, "network", "create", uniqueName())
	cleanUpWithDocker(t, "network", "rm", network)
	return network
}

// boot starts a machine that has each release's files in /releases/VERSION. The container isn't privileged, so systemd
// can't touch the host's devices, and it only sees its own part of the cgroup tree.
func boot(t *testing.T, releases, network, name string) *machine {
	t.Helper()
	m := &machine{t: t, name: name}
	run := []string{"run", "--detach", "--hostname", name, "--network", network, "--env", "container=docker",
		"--cap-add", "SYS_ADMIN", "--cap-add", "NET_ADMIN", "--cap-add", "SYS_PTRACE", "--cgroupns", "private",
		"--security-opt", "apparmor=unconfined", "--security-opt", "seccomp=unconfined", "--tmpfs", "/run:exec",
		"--volume", releases + ":/releases:ro"}
	const start = `mount -o remount,rw /sys/fs/cgroup
		for d in /sys/fs/cgroup/*/; do mount -o remount,bind,rw $d; done
		cat /proc/sys/kernel/random/uuid >/run/boot_id && mount --bind /run/boot_id /proc/sys/kernel/random/boot_id &&
		mount --make-rshared / && exec /lib/systemd/systemd`
	m.id = docker(t, append(run, machineImage, "sh", "-c", start)...)
	cleanUpWithDocker(t, "rm", "--force", "--volumes", m.id)
	t.Cleanup(func() {
		if t.Failed() {
			log, err := execute(context.Background(), "", nil, "docker", "exec", m.id, "journalctl", "-n", "40")
			t.Logf("journal of %s (%v):\n%s", name, err, log)
		}
	})
	m.address = docker(t, "inspect", "-f", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", m.id)
	m.await("systemctl is-active multi-user.target", "^active")
	return m
}

// try runs a shell script as root and returns everything that it printed.
func (m *machine) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(m.t.Context(), 2*patience)
	defer cancel()
	return execute(ctx, "", nil, "docker", "exec", m.id, "bash", "-ec", "exec 2>&1\n"+script)
}

func (m *machine) run(script string) string {
	m.t.Helper()
	out, err := m.try(script)
	if err != nil {
		m.t.Fatalf("%s: %v", m.name, err)
	}
	return out
}

// fails runs a script that must fail, and returns its output.
func (m *machine) fails(script string) string {
	m.t.Helper()
	out, err := m.try(script)
	m.t.Logf("$ %s\n%s", script, out)
	if err == nil {
		m.t.Fatal("the script has succeeded")
	}
	return out
}

// reboot shuts the machine down in order, and starts it again.
func (m *machine) reboot() {
	m.t.Helper()
	const powerOff = "SIGRTMIN+4"
	docker(m.t, "kill", "--signal", powerOff, m.id)
	docker(m.t, "wait", m.id)
	docker(m.t, "start", m.id)
	m.await("systemctl is-active multi-user.target", "^active")
}

// await repeats a script until it succeeds and prints a match for pattern. It returns the pattern's last group.
func (m *machine) await(script, pattern string) (found string) {
	m.t.Helper()
	waittest.Eventually(m.t, "the command succeeds", patience, func() error {
		out, err := m.try(script)
		match := regexp.MustCompile(pattern).FindStringSubmatch(out)
		if err != nil || match == nil {
			return fmt.Errorf("%s: %s printed no match for %q (%v):\n%s", m.name, script, pattern, err, out)
		}
		found = match[len(match)-1]
		return nil
	})
	return found
}

// unit returns a property of cube.service.
func (m *machine) unit(property string) string {
	m.t.Helper()
	return m.run("systemctl show --value cube --property " + property)
}

// downtime returns when the agent last began to stop and when it was ready again. All containers share this clock.
func (m *machine) downtime() (from, to int) {
	m.t.Helper()
	from, err := strconv.Atoi(m.unit("ActiveExitTimestampMonotonic"))
	check(m.t, err)
	to, err = strconv.Atoi(m.unit("ActiveEnterTimestampMonotonic"))
	check(m.t, err)
	return from, to
}

// expectAgent checks the version of the running process, which may differ from the installed one.
func (m *machine) expectAgent(version string) {
	m.t.Helper()
	expect(m.t, m.run("/proc/"+m.unit("MainPID")+"/exe version"), `\ACube `+regexp.QuoteMeta(version)+`\n`)
}

// expect fails unless text matches pattern, and returns the pattern's last group.
func expect(t *testing.T, text, pattern string) string {
	t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if match == nil {
		t.Fatalf("no match for %q in:\n%s", pattern, text)
	}
	return match[len(match)-1]
}

// guide holds the shell blocks of install.md, so that the tests run exactly what readers do.
type guide struct {
	blocks []string
	used   map[string]bool
}

func readGuide(t *testing.T) *guide {
	text, err := os.ReadFile("../../../website/docs/install.md")
	check(t, err)
	g := &guide{used: map[string]bool{}}
	for _, m := range regexp.MustCompile("(?ms)^```sh\n(.*?)\n```").FindAllStringSubmatch(string(text), -1) {
		g.blocks = append(g.blocks, m[1])
	}
	return g
}

// block returns the block that starts with the given text.
func (g *guide) block(t *testing.T, start string) string {
	t.Helper()
	for _, b := range g.blocks {
		if strings.HasPrefix(b, start) {
			g.used[b] = true
			return b
		}
	}
	t.Fatalf("install.md has no block that starts with %q", start)
	return ""
}
