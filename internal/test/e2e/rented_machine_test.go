//go:build integration && long

package e2e

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"cube/internal/test/waittest"
)

const bareImage = "cube/package-machine:bookworm-bare" // built by '.ci/package-machine bare'

// rentedMachine is a machine as a provider hands it over: Debian with systemd and sshd, and nothing else. It is a
// container. Its data directory, with the volumes, is on a disk of its own, which loses what hasn't been synced when
// the machine is switched off.
type rentedMachine struct {
	*machine
	t         *testing.T
	router    *machine
	container string
	number    int
	diskDir   string // has the file "disk" and its mount point "data"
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

// rentMachine boots a machine that accepts the laptop's key for root, and for ada, whose password is "secret". mounts
// are directories of the test, as DIRECTORY:DESTINATION.
func rentMachine(t *testing.T, router *machine, laptop *reader, number int, mounts ...string) *rentedMachine {
	// The container isn't privileged, so systemd can't touch the host's devices, and only sees its own cgroups.
	const boot = `mount -o remount,rw /sys/fs/cgroup
		for d in /sys/fs/cgroup/*/; do mount -o remount,bind,rw $d; done
		cat /proc/sys/kernel/random/uuid >/run/boot_id && mount --bind /run/boot_id /proc/sys/kernel/random/boot_id
		echo nameserver ` + routerIP + ` >/etc/resolv.conf
		until ip route | grep -q default; do sleep 0.1; done
		mount --make-rshared / && exec /lib/systemd/systemd`
	m := &rentedMachine{t: t, router: router, number: number, container: "cube-e2e-" + strings.ToLower(rand.Text())}
	m.diskDir = t.TempDir()
	m.onDisk("mkdir data; truncate -s 20G disk; mkfs.ext4 -q disk; mount -o loop disk data; rmdir data/lost+found")
	t.Cleanup(func() { m.onDisk("umount data") })
	create := []string{"create", "--name", m.container, "--hostname", fmt.Sprint("m", number), "--network", "none",
		"--env", "container=docker", "--cgroupns", "private", "--tmpfs", "/run:exec", "--device", "/dev/net/tun",
		"--cap-add", "SYS_ADMIN", "--cap-add", "NET_ADMIN", "--cap-add", "SYS_PTRACE", "--cap-add", "DAC_READ_SEARCH",
		"--security-opt", "apparmor=unconfined", "--security-opt", "seccomp=unconfined",
		"--security-opt", "systempaths=unconfined", "--sysctl", "net.ipv6.conf.default.disable_ipv6=0",
		"--volume", "/var/lib/docker", // overlayfs can't be stacked
		"--volume", m.diskDir + "/data:/var/lib/cube"}
	for _, mount := range mounts {
		create = append(create, "--volume", mount)
	}
	onHost(t, "docker", append(create, bareImage, "sh", "-c", boot)...)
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
	// The disk is copied, because other mount namespaces may keep the file system alive that powerOff has ended.
	m.onDisk("umount data; cp --sparse=always disk copy; mv copy disk; mount -o loop disk data")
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

// powerOff ends all processes, without a word to their peers or to the disk.
func (m *rentedMachine) powerOff() {
	m.router.sh(m.t, "ip link delete %s", m.name)
	onHost(m.t, "docker", "kill", m.container)
	onHost(m.t, "docker", "wait", m.container)
	const shutDown, withoutFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH
	data, err := os.Open(filepath.Join(m.diskDir, "data"))
	if err == nil {
		err = unix.IoctlSetPointerInt(int(data.Fd()), shutDown, withoutFlush)
		data.Close()
	}
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *rentedMachine) onDisk(script string) {
	onHost(m.t, "env", "--chdir", m.diskDir, "sh", "-ec", script)
}

// request sends a visitor's request to the machine's edge, on a new connection. It returns the body of a 200.
func (m *rentedMachine) request(method, url string) (string, error) {
	edge := fmt.Sprintf("10.77.0.%d:80", m.number)
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true,
		DialContext: func(ctx context.Context, protocol, _ string) (net.Conn, error) {
			return m.router.dial(ctx, protocol, edge)
		}}}
	r, err := http.NewRequestWithContext(m.t.Context(), method, url, nil)
	if err != nil {
		return "", err
	}
	response, err := client.Do(r)
	if err != nil {
		return "", fmt.Errorf("%s: %w", edge, err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s %s: %s: %.200s", edge, method, url, response.Status, body)
	}
	return string(body), err
}
