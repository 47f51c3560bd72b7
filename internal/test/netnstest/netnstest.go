// Package netnstest runs tests in a separate network namespace, where they can use any port and change routes and
// firewall rules. It needs root and ip(8).
package netnstest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Patience is the timeout for operations that should take a few seconds at most.
const Patience = time.Minute

const insideVariable = "CUBE_TEST_IN_NETNS"

// Rerun runs the calling top-level test in a child process with new network and mount namespaces, and returns true. The
// test must then return. In the child, Rerun returns false. The child is needed because a running Go process can't
// switch namespaces.
func Rerun(t *testing.T) bool {
	t.Helper()
	if os.Getenv(insideVariable) != "" {
		Sh(t, "ip link set lo up")
		return false
	}
	t.Parallel()
	cmd := exec.Command("/proc/self/exe", "-test.v", "-test.timeout=5m", "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), insideVariable+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: unix.CLONE_NEWNET | unix.CLONE_NEWNS}
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatalf("the test failed in its network namespace (creating the namespace requires root): %v", err)
	}
	return true
}

// Sh runs a shell script and returns its output.
func Sh(t *testing.T, format string, args ...any) string {
	t.Helper()
	script := fmt.Sprintf(format, args...)
	out, err := exec.Command("sh", "-ec", script).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
	return string(out)
}

// Peer is another network namespace, such as a container's. A nil Peer represents the test's own namespace.
type Peer struct{ namespace *os.File }

// NewPeer creates a namespace whose eth0 is connected to a new interface called link, and runs a script in it.
func NewPeer(t *testing.T, link, script string) *Peer {
	t.Helper()
	p := &Peer{}
	err := visit(func() (err error) {
		err = unix.Unshare(unix.CLONE_NEWNET)
		if err == nil {
			p.namespace, err = os.Open("/proc/thread-self/ns/net")
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.namespace.Close() })
	Sh(t, `ip link add name %s up type veth peer name eth0 netns /proc/%d/fd/%d
		nsenter --net=/proc/%[2]d/fd/%d sh -ec 'ip link set lo up; ip link set eth0 up; %s'`,
		link, os.Getpid(), p.namespace.Fd(), script)
	return p
}

// Do calls f inside the namespace. The sockets and processes that f creates stay there.
func (p *Peer) Do(f func() error) error {
	if p == nil {
		return f()
	}
	return visit(func() error {
		if err := unix.Setns(int(p.namespace.Fd()), unix.CLONE_NEWNET); err != nil {
			return err
		}
		return f()
	})
}

// visit calls f on a locked thread, and then restores the thread's original namespace.
func visit(f func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return err
	}
	defer home.Close()
	return errors.Join(f(), unix.Setns(int(home.Fd()), unix.CLONE_NEWNET))
}
