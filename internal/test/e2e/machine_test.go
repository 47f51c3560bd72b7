//go:build integration

package e2e

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// The router's addresses. It is the default gateway and name server of all machines, but forwards nothing.
const (
	routerIP  = "10.77.0.254"
	routerIP6 = "fd77::254"
)

// cgroupVariable names the cgroup of the machine that this process runs on. PIDs are only unique within that machine.
const cgroupVariable = "CUBE_TEST_CGROUP"

// bootScript runs as PID 1 on a machine. It exits when its input is closed, which also happens if the test crashes. The
// kernel then kills the machine's other processes, and removes its mounts, interfaces and firewall rules.
const bootScript = `
mount --make-rslave /
mount -t proc proc /proc
resolv=$(readlink -m /etc/resolv.conf)
mount -t tmpfs -o mode=755 none /run
mount -t tmpfs -o mode=700,X-mount.mkdir=700 none /var/lib/cube-addresses
echo nameserver ` + routerIP + ` >/run/resolv.test
[ -e $resolv ] || install -D /dev/null $resolv
mount --bind /run/resolv.test $resolv
echo $0 >/proc/sys/kernel/hostname
ip link set lo up
echo booted
cat
exit # Otherwise the shell would exec cat, which doesn't reap orphans.
`

// machine has its own network, processes, host name, /run, resolv.conf and address blocks.
// It shares all other files with the test.
type machine struct {
	network
	name    string
	ip, ip6 string
	pid     int    // PID of its init process, as seen by the test
	cgroup  string // parent of its containers' cgroups
	disk    string // directory for Docker's data; "" to keep it in memory
	halt    func() // kills all processes and waits for them
}

func bootMachine(t *testing.T, name string) *machine {
	t.Helper()
	// The first call registers the removal of all of the test's directories. That must run after the machine has
	// halted, because its processes write to them.
	t.TempDir()
	cmd := exec.Command("bash", "-ec", bootScript, name)
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: unix.CLONE_NEWNET | unix.CLONE_NEWNS | unix.CLONE_NEWPID | unix.CLONE_NEWUTS}
	log := &lockedBuffer{}
	cmd.Stderr = log
	_, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		t.Fatalf("boot %s (this test must run as root): %v", name, err)
	}
	m := &machine{name: name, pid: cmd.Process.Pid, network: network(fmt.Sprintf("/proc/%d/ns/net", cmd.Process.Pid))}
	m.cgroup = fmt.Sprint(os.Getenv(cgroupVariable), "/cube-e2e-", m.pid)
	m.halt = sync.OnceFunc(func() {
		cmd.Process.Kill()
		cmd.Wait() // it was killed
		m.removeCgroups(t)
	})
	t.Cleanup(m.halt)
	if !bufio.NewScanner(out).Scan() {
		m.halt()
		t.Fatalf("boot %s: %s", name, log)
	}
	return m
}

// newRouter boots the machine that connects all the others. Tests use it to represent the world outside the cluster.
func newRouter(t *testing.T) *machine {
	t.Helper()
	m := bootMachine(t, "router")
	m.ip, m.ip6 = routerIP, routerIP6
	// Without a fixed address, a bridge changes its MAC address when machines come and go.
	m.sh(t, `ip link add lan address 02:77:00:00:00:fe up type bridge mcast_snooping 0
		ip address add %s/24 dev lan
		ip address add %s/64 dev lan nodad`, m.ip, m.ip6)
	return m
}

// attach boots a machine whose addresses end with the given number, and connects it to the router m.
func (m *machine) attach(t *testing.T, name string, number int) *machine {
	t.Helper()
	added := bootMachine(t, name)
	m.plugIn(t, added, number)
	return added
}

// plugIn connects a machine to the router m, with addresses that end with the given number.
func (m *machine) plugIn(t *testing.T, added *machine, number int) {
	t.Helper()
	name := added.name
	added.ip, added.ip6 = fmt.Sprint("10.77.0.", number), fmt.Sprint("fd77::", number)
	out, err := exec.Command("nsenter", "--net="+string(m.network), "ip", "link", "add", "name", name, "master", "lan",
		"up", "type", "veth", "peer", "name", "eth0", "netns", fmt.Sprint(added.pid)).CombinedOutput()
	if err != nil {
		t.Fatalf("connect %s: %v: %s", name, err, out)
	}
	added.sh(t, `ip link set eth0 up
		ip address add %s/24 dev eth0
		ip address add %s/64 dev eth0 nodad
		ip route add default via %s`, added.ip, added.ip6, m.ip)
}

// command is like exec.Command, but the result must be started with m.start.
func (m *machine) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command("nsenter", append([]string{"-t", fmt.Sprint(m.pid), "-n", "-m", "-u", name}, args...)...)
	cmd.Env = append(os.Environ(), "DOCKER_HOST=unix:///run/docker.sock")
	cmd.WaitDelay = 10 * time.Second
	return cmd
}

// start starts a command, which the caller must wait for. If nsenter entered the PID namespace, it would have to fork,
// and signals would not reach the program.
func (m *machine) start(cmd *exec.Cmd) error {
	return inNamespace(fmt.Sprintf("/proc/%d/ns/pid", m.pid), cmd.Start)
}

// daemon runs a program until the machine halts, and returns its output.
func (m *machine) daemon(t *testing.T, name string, args ...string) *lockedBuffer {
	t.Helper()
	cmd, log := m.command(name, args...), &lockedBuffer{}
	cmd.Stdout, cmd.Stderr = log, log
	if err := m.start(cmd); err != nil {
		t.Fatalf("start %s on %s: %v", name, m.name, err)
	}
	go cmd.Wait() // halt blocks until the process has been reaped
	return log
}

// try runs a shell script and returns its output.
func (m *machine) try(format string, args ...any) (string, error) {
	script := fmt.Sprintf(format, args...)
	cmd := m.command("timeout", "300", "sh", "-ec", script)
	var stdout, stderr strings.Builder
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := m.start(cmd)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		err = fmt.Errorf("%s$ %s: %w: %s", m.name, script, err, &stderr)
	}
	return strings.TrimSpace(stdout.String()), err
}

// sh is like try, but stops the test if the script fails.
func (m *machine) sh(t *testing.T, format string, args ...any) string {
	t.Helper()
	out, err := m.try(format, args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// path returns the path at which the test can open one of the machine's files.
func (m *machine) path(name string) string { return fmt.Sprintf("/proc/%d/root%s", m.pid, name) }

func (m *machine) apiAddress() string { return "unix://" + m.path("/run/cube/127.0.0.1:5555.sock") }

// startDocker starts a Docker engine. It doesn't wait until the engine is ready.
func (m *machine) startDocker(t *testing.T, flags ...string) *lockedBuffer {
	t.Helper()
	// The engine starts a copy of itself for each container, which spends much of its short life collecting garbage.
	command := append([]string{"GOGC=400", "dockerd"}, flags...)
	return m.daemon(t, "env", append(command,
		"--config-file", write(t, "daemon.json", "{}"), "--data-root", cmp.Or(m.disk, "/run/docker-data"),
		"--exec-opt", "native.cgroupdriver=cgroupfs", "--cgroup-parent", m.cgroup)...)
}

// removeCgroups removes the only trace that the containers of a halted machine leave behind.
func (m *machine) removeCgroups(t *testing.T) {
	retry := time.Tick(10 * time.Millisecond)
	version1, _ := filepath.Glob("/sys/fs/cgroup/*" + m.cgroup) // the pattern is valid
	for _, root := range append(version1, "/sys/fs/cgroup"+m.cgroup) {
		var dirs []string
		filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.IsDir() {
				dirs = append(dirs, path)
			}
			return nil
		})
		for _, dir := range slices.Backward(dirs) {
			// A cgroup can stay busy for a moment after its last process was reaped.
			err := unix.Rmdir(dir)
			for start := time.Now(); err == unix.EBUSY && time.Since(start) < patience; err = unix.Rmdir(dir) {
				<-retry
			}
			if err != nil && err != unix.ENOENT {
				t.Errorf("remove %s: %v", dir, err)
			}
		}
	}
}

// network is the path of the network namespace of a machine or a container.
type network string

// dial connects from inside the namespace. The address must be numeric.
func (n network) dial(ctx context.Context, protocol, address string) (net.Conn, error) {
	leave, err := enterNamespace(string(n))
	if err != nil {
		return nil, err
	}
	defer leave()
	// Leave the namespace as soon as the socket exists. Otherwise, each pending connection would hold a thread.
	dialer := net.Dialer{Control: func(string, string, syscall.RawConn) error { return leave() }}
	return dialer.DialContext(ctx, protocol, address)
}

// connect returns a connection that has a deadline, and that is closed at the end of the test.
func (n network) connect(t *testing.T, protocol, address string) net.Conn {
	t.Helper()
	conn, err := n.dial(t.Context(), protocol, address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(3 * patience))
	return conn
}

// listenUDP returns a socket whose buffer is large enough to avoid dropping packets while the test is stalled.
func (n network) listenUDP(t *testing.T, address string) (conn net.PacketConn) {
	t.Helper()
	config := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) (err error) {
		raw.Control(func(fd uintptr) {
			err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 64<<20)
		})
		return err
	}}
	if err := inNamespace(string(n), func() (err error) {
		conn, err = config.ListenPacket(t.Context(), "udp4", address)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// inNamespace calls do on a thread that has entered the namespace at path, such as /proc/1/ns/net.
func inNamespace(path string, do func() error) error {
	leave, err := enterNamespace(path)
	if err != nil {
		return err
	}
	return errors.Join(do(), leave())
}

// enterNamespace moves the calling goroutine into a namespace until it first calls leave.
func enterNamespace(path string) (leave func() error, err error) {
	target, err := unix.Open(path, unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	defer unix.Close(target)
	home, err := unix.Open("/proc/thread-self/ns/"+filepath.Base(path), unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	runtime.LockOSThread()
	leave = sync.OnceValue(func() error {
		defer unix.Close(home)
		if err := unix.Setns(home, 0); err != nil {
			return err // The lock keeps other goroutines off this thread.
		}
		runtime.UnlockOSThread()
		return nil
	})
	if err := unix.Setns(target, 0); err != nil {
		return nil, errors.Join(err, leave())
	}
	return leave, nil
}

// importBusybox is a script that makes the image cube/busybox:1 in an empty directory.
const importBusybox = `mkdir bin tmp; chmod 755 .; chmod 1777 tmp
	cp "$(command -v busybox)" bin; bin/busybox --install bin
	for library in $(ldd bin/busybox | grep -o '/[^ ]*'); do cp --parents "$library" .; done
	tar -c . | docker import - cube/busybox:1`
