package network

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/c9s/goprocinfo/linux"

	"cube/internal/bench/process"
)

// testbed is two machines, made of namespaces and joined by a cable. Machine 1 calls machine 2.
type testbed struct {
	dir      string
	env      []string
	machines map[int]*process.Process // the first process of each; killing it ends all others
	kernel   bool                     // the tunnels use the kernel's WireGuard
}

// In the scripts, $me and $other are the numbers of the machines.
const (
	prelude = `retry() { for _ in $(seq 60); do "$@" && return; sleep 1; done; "$@"; }; `

	bootScript = `mount -t proc proc /proc; mount -t tmpfs tmpfs /run
		ip link set lo up; ip addr add 10.77.0.$me/24 dev eth0; ip link set eth0 up
		umask 077; wg genkey >key$me`

	handMadeScript = `ip link add wg0 type wireguard || "$WIREGUARD" wg0 >wg$me.log 2>&1
		retry wg set wg0 private-key key$me listen-port 51820 \
			peer $(wg pubkey <key$other) allowed-ips 10.78.0.$other/32 endpoint 10.77.0.$other:51820
		ip addr add 10.78.0.$me/24 dev wg0; ip link set wg0 mtu 1280 up`

	callerScript = `"$CUBE" agent -server -client -edge -name n1 -bind 10.77.0.1 -data-dir n1 >n1.log 2>&1 &
		retry "$CUBE" node invite -t '{{.Invitation}}' >invitation`

	calleeScript = `echo 'client { raw_exec = true }' >n2.hcl
		"$BENCH" ` + Command + ` serve :7000 >serve.log 2>&1 &
		"$CUBE" agent -client -name n2 -bind 10.77.0.2 -data-dir n2 -config n2.hcl -join 10.77.0.1 \
			-invite "$(cat invitation)" >n2.log 2>&1 &`

	taskScript = `echo 'task "sink" {
			driver  = "raw_exec"
			command = "'"$BENCH"'"
			args    = ["` + Command + `", "serve", ":7001"]
			port "data" { static = 7001 }
		}' >sink.hcl
		retry "$CUBE" node status n2; retry "$CUBE" run sink.hcl
		retry "$BENCH" ` + Command + ` ping ` + serviceAddress
)

func (b *testbed) start(ctx context.Context, cfg Config) (err error) {
	if b.dir, err = os.MkdirTemp("", "cube-bench-"); err != nil {
		return err
	}
	self, selfErr := os.Executable()
	cube, cubeErr := filepath.Abs(cfg.Cube)
	wireguard, err := filepath.Abs(cfg.WireGuard)
	if err := cmp.Or(err, selfErr, cubeErr); err != nil {
		return err
	}
	b.env = []string{"PATH=/usr/sbin:" + os.Getenv("PATH"), "HOME=" + b.dir, "BENCH=" + self, "CUBE=" + cube,
		"WIREGUARD=" + wireguard}
	b.machines = map[int]*process.Process{}
	for _, number := range []int{1, 2} {
		p, err := process.Start("sleep", []string{"infinity"}, os.DevNull, func(cmd *exec.Cmd) {
			cmd.SysProcAttr.Cloneflags = syscall.CLONE_NEWNET | syscall.CLONE_NEWPID
			cmd.SysProcAttr.Unshareflags = syscall.CLONE_NEWNS
		})
		if err != nil {
			return fmt.Errorf("failed to create a machine, which needs root: %w", err)
		}
		b.machines[number] = p
	}
	cable := fmt.Sprintf("ip link add eth0 type veth peer name eth0 netns /proc/%d/ns/net", b.machines[2].PID())
	for _, step := range []struct {
		machine int
		script  string
	}{
		{1, cable}, {1, bootScript}, {2, bootScript}, {1, handMadeScript}, {2, handMadeScript},
		{1, callerScript}, {2, calleeScript}, {1, taskScript},
	} {
		if _, _, err := b.sh(ctx, step.machine, step.script); err != nil {
			return err
		}
	}
	links, _, err := b.sh(ctx, 1, "ip link show type wireguard")
	b.kernel = strings.Contains(links, "cube-wg0")
	return err
}

func (b *testbed) stop() {
	for _, p := range b.machines {
		_ = p.Kill()
	}
	os.RemoveAll(b.dir)
}

// sh runs a script on a machine, and returns its output and CPU time.
func (b *testbed) sh(ctx context.Context, machine int, script string) (string, time.Duration, error) {
	cmd := exec.CommandContext(ctx, "nsenter", "-t", strconv.Itoa(b.machines[machine].PID()), "-m", "-n", "-p",
		"sh", "-ec", fmt.Sprintf(`cd "$HOME"; me=%d other=%d; %s%s`, machine, 3-machine, prelude, script))
	cmd.Env = b.env
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", 0, fmt.Errorf("machine %d failed to run %.40q: %w: %s", machine, script, err,
			out[max(0, len(out)-2000):])
	}
	return strings.TrimSpace(string(out)), cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), nil
}

// processes returns the usage of the machines' processes, by PID.
func (b *testbed) processes() map[int]process.Usage {
	network := func(pid int) string {
		name, _ := os.Readlink(fmt.Sprintf("/proc/%d/ns/net", pid))
		return name
	}
	own := []string{network(b.machines[1].PID()), network(b.machines[2].PID())}
	usage := map[int]process.Usage{}
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil && slices.Contains(own, network(pid)) {
			usage[pid], _ = process.ReadUsage(pid) // zero if it has just exited
		}
	}
	return usage
}

// cpuTime runs a script on machine 1, and returns the CPU time that both machines use meanwhile. The kernel's WireGuard
// works in threads that belong to neither, so in that case everything on the host counts.
func (b *testbed) cpuTime(ctx context.Context, script string) (time.Duration, error) {
	before, hostBefore := b.processes(), hostCPU()
	_, used, err := b.sh(ctx, 1, script)
	if b.kernel {
		return hostCPU() - hostBefore, err
	}
	for pid, after := range b.processes() {
		used += max(0, after.CPU-before[pid].CPU)
	}
	return used, err
}

func hostCPU() time.Duration {
	stat, err := linux.ReadStat("/proc/stat")
	if err != nil {
		return 0
	}
	all := stat.CPUStatAll
	return time.Duration(all.User+all.Nice+all.System+all.IRQ+all.SoftIRQ) * 10 * time.Millisecond
}

// tunnelMemory returns the highest peak of Cube's tunnel processes, in bytes.
func (b *testbed) tunnelMemory() (peak int64) {
	for pid, usage := range b.processes() {
		args, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		if bytes.Contains(args, []byte("edge\x00tunnel")) {
			peak = max(peak, usage.PeakRSS)
		}
	}
	return peak
}
