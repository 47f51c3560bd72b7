// Package machine makes machines out of Linux namespaces. Each has its own network, processes, host name and /run, and
// shares all other files with the host. It needs root.
package machine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"cube/internal/tools/bench/process"
)

const (
	prelude = `cd "$HOME"; retry() { for _ in $(seq 120); do "$@" && return; sleep 0.5; done; "$@"; }; `

	bootScript = `mount -t proc proc /proc; mount -t tmpfs -o mode=755 tmpfs /run
		mount -t tmpfs -o mode=700,X-mount.mkdir=700 tmpfs /var/lib/cube-addresses
		echo n$me >/proc/sys/kernel/hostname; ip link set lo up`
)

// Machine runs shell scripts. In them, $me is the machine's number, and "retry COMMAND" tries for about a minute.
type Machine struct {
	number  int
	dir     string
	env     []string
	first   *process.Process // killing it ends all other processes
	daemons map[string]*process.Process
	halted  bool
}

// Boot starts a machine that has only a loopback interface. Its scripts run in dir, with the variables in env.
func Boot(ctx context.Context, number int, dir string, env ...string) (*Machine, error) {
	// Without the exit, the shell would exec sleep, which doesn't reap orphans.
	first, err := process.Start("bash", []string{"-c", "sleep infinity; exit"}, os.DevNull, func(cmd *exec.Cmd) {
		cmd.SysProcAttr.Cloneflags = syscall.CLONE_NEWNET | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS
		cmd.SysProcAttr.Unshareflags = syscall.CLONE_NEWNS
	})
	if err != nil {
		return nil, fmt.Errorf("failed to create a machine, which needs root: %w", err)
	}
	m := &Machine{number: number, dir: dir, first: first, daemons: map[string]*process.Process{},
		env: append([]string{"PATH=/usr/sbin:" + os.Getenv("PATH"), "HOME=" + dir, fmt.Sprint("me=", number)}, env...)}
	if _, _, err := m.Sh(ctx, bootScript); err != nil {
		return nil, errors.Join(err, m.Halt())
	}
	return m, nil
}

// Path returns the path at which the host can open one of the machine's files.
func (m *Machine) Path(name string) string {
	return fmt.Sprintf("/proc/%d/root%s", m.first.PID(), name)
}

// Network returns the path of the machine's network namespace.
func (m *Machine) Network() string { return fmt.Sprintf("/proc/%d/ns/net", m.first.PID()) }

// Connect lays a cable from a new interface called link to the other machine's eth0. Both ends are down.
func (m *Machine) Connect(ctx context.Context, link string, other *Machine) error {
	cmd := exec.CommandContext(ctx, "nsenter", "--net="+m.Network(),
		"ip", "link", "add", link, "type", "veth", "peer", "name", "eth0", "netns", other.Network())
	cmd.Env = m.env
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("failed to connect machine %d: %w: %s", other.number, err, out)
	}
	return nil
}

func (m *Machine) nsenterArgs(script string) []string {
	return []string{"-t", strconv.Itoa(m.first.PID()), "-m", "-n", "-p", "-u", "sh", "-ec", prelude + script}
}

// Sh runs a script, and returns its output and CPU time. It is safe for concurrent use.
func (m *Machine) Sh(ctx context.Context, script string) (string, time.Duration, error) {
	cmd := exec.CommandContext(ctx, "nsenter", m.nsenterArgs(script)...)
	cmd.Env = m.env
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", 0, fmt.Errorf("machine %d failed to run %.40q: %w: %s", m.number, script, err,
			out[max(0, len(out)-2000):])
	}
	return strings.TrimSpace(string(out)), cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), nil
}

// Daemon starts a script that should run until the machine halts. The name must be unique on the machine.
func (m *Machine) Daemon(name, script string) error {
	log := filepath.Join(m.dir, fmt.Sprintf("%s%d.log", name, m.number))
	p, err := process.Start("nsenter", m.nsenterArgs(script), log, func(cmd *exec.Cmd) { cmd.Env = m.env })
	if err == nil {
		m.daemons[name] = p
	}
	return err
}

// Halt kills all processes, and reports the daemons that had died before. Further calls do nothing.
func (m *Machine) Halt() (err error) {
	if m.halted {
		return nil
	}
	m.halted = true
	for name, p := range m.daemons {
		if died := p.Died(); died != nil {
			err = errors.Join(err, fmt.Errorf("%s on machine %d is gone: %w", name, m.number, died))
		}
	}
	err = errors.Join(err, m.first.Kill())
	for _, p := range m.daemons {
		err = errors.Join(err, p.Kill())
	}
	return err
}
