//go:build integration && long

package e2e

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"cube/internal/test/waittest"
)

const bareImage = "cube/package-machine:bookworm-bare" // built by '.ci/package-machine bare'

// rentedMachine is a machine as a provider hands it over: Debian with systemd and sshd, and nothing else. It is a
// container, and keeps its disk when it is switched off.
type rentedMachine struct {
	*machine
	t         *testing.T
	router    *machine
	container string
	number    int
}

// onHost runs a program on the test's own machine.
func onHost(t *testing.T, program string, args ...string) string {
	t.Helper()
	out, err := exec.Command(program, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v: %s", program, strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

// buildPackage returns a directory with the results of 'make package'.
func buildPackage(t *testing.T, version string) string {
	dir := t.TempDir()
	onHost(t, "go", "run", "cube/internal/tools/release", "-quick", runtime.GOARCH, "-version", version, "-out", dir)
	return dir
}

// newLaptop returns the reader's own computer, with Docker, an SSH key, and the cube of a package directory. The alias
// worker-2 stands for a user with sudo on m2, with m1 as the jump host. Each call of ssh is logged to ~/ssh.log.
func newLaptop(t *testing.T, router *machine, packages string) *reader {
	p := &reader{t: t, dir: t.TempDir(), home: homeFor(t, 0), host: router.attach(t, "laptop", 9)}
	p.host.disk = filepath.Join(p.home, "docker")
	p.host.sh(t, `cd %s; ln -s %s/cube; ssh-keygen -q -t ed25519 -N '' -f key
		printf 'Host worker-2\nHostName 10.77.0.2\nUser ada\nProxyJump root@10.77.0.1\n' >ssh.config
		printf 'Host *\nIdentityFile %%s/key\nUserKnownHostsFile /dev/null\nStrictHostKeyChecking no\nLogLevel error\n' \
			"$PWD" >>ssh.config
		printf '#!/bin/sh\necho "$*" >>~/ssh.log\nexec /usr/bin/ssh -F ~/ssh.config "$@"\n' | install /dev/stdin ssh`,
		p.home, packages)
	return p
}

// rentMachine boots a machine that accepts the laptop's key for root, and for ada, whose password is "secret".
func rentMachine(t *testing.T, router *machine, laptop *reader, number int) *rentedMachine {
	// The container isn't privileged, so systemd can't touch the host's devices, and only sees its own cgroups.
	const boot = `mount -o remount,rw /sys/fs/cgroup
		for d in /sys/fs/cgroup/*/; do mount -o remount,bind,rw $d; done
		cat /proc/sys/kernel/random/uuid >/run/boot_id && mount --bind /run/boot_id /proc/sys/kernel/random/boot_id
		echo nameserver ` + routerIP + ` >/etc/resolv.conf
		until ip route | grep -q default; do sleep 0.1; done
		mount --make-rshared / && exec /lib/systemd/systemd`
	m := &rentedMachine{t: t, router: router, number: number, container: "cube-e2e-" + strings.ToLower(rand.Text())}
	onHost(t, "docker", "create", "--name", m.container, "--hostname", fmt.Sprint("m", number), "--network", "none",
		"--env", "container=docker", "--cgroupns", "private", "--tmpfs", "/run:exec", "--device", "/dev/net/tun",
		"--cap-add", "SYS_ADMIN", "--cap-add", "NET_ADMIN", "--cap-add", "SYS_PTRACE", "--cap-add", "DAC_READ_SEARCH",
		"--security-opt", "apparmor=unconfined", "--security-opt", "seccomp=unconfined",
		"--security-opt", "systempaths=unconfined", "--sysctl", "net.ipv6.conf.default.disable_ipv6=0",
		"--volume", "/var/lib/docker", "--volume", "/var/lib/cube", // overlayfs can't be stacked
		bareImage, "sh", "-c", boot)
	t.Cleanup(func() {
		if t.Failed() {
			log, _ := exec.Command("docker", "exec", m.container, "journalctl", "-n", "30", "-u", "cube").Output()
			t.Logf("the journal of %s:\n%s", m.name, log) // It is empty if the machine is off.
		}
		onHost(t, "docker", "rm", "--force", "--volumes", m.container)
	})
	m.powerOn()
	key, err := os.ReadFile(filepath.Join(laptop.home, "key.pub"))
	if err != nil {
		t.Fatal(err)
	}
	m.sh(t, `useradd --create-home --groups sudo ada; echo ada:secret | chpasswd
		for user in root ada; do
			echo '%s' | install -D -o $user /dev/stdin "$(getent passwd $user | cut -d: -f6)/.ssh/authorized_keys"
		done`, strings.TrimSpace(string(key)))
	return m
}

func (m *rentedMachine) powerOn() {
	onHost(m.t, "docker", "start", m.container)
	pid, err := strconv.Atoi(onHost(m.t, "docker", "inspect", "--format", "{{.State.Pid}}", m.container))
	if err != nil {
		m.t.Fatal(err)
	}
	m.machine = &machine{name: fmt.Sprint("m", m.number), pid: pid,
		network: network(fmt.Sprintf("/proc/%d/ns/net", pid))}
	m.router.plugIn(m.t, m.machine, m.number)
	waittest.Eventually(m.t, m.name+" has booted", generous, func() error {
		_, err := m.try("systemctl is-active ssh multi-user.target && test ! -e /run/nologin")
		return err
	})
}

// powerOff ends all processes, without a word to their peers.
func (m *rentedMachine) powerOff() {
	m.router.sh(m.t, "ip link delete %s", m.name)
	onHost(m.t, "docker", "kill", m.container)
	onHost(m.t, "docker", "wait", m.container)
}
