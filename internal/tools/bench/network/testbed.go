package network

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/c9s/goprocinfo/linux"

	"cube/internal/tools/bench/machine"
	"cube/internal/tools/bench/process"
)

// testbed is two machines, made of namespaces and joined by a cable. Machine 1 calls machine 2.
type testbed struct {
	dir      string
	machines map[int]*machine.Machine
	kernel   bool // the tunnels use the kernel's WireGuard
}

// In the scripts, $me and $other are the numbers of the machines.
const (
	bootScript = `ip addr add 10.77.0.$me/24 dev eth0; ip link set eth0 up
		umask 077; wg genkey >key$me`

	handMadeScript = `ip link add wg0 type wireguard || "$WIREGUARD" wg0 >wg$me.log 2>&1
		retry wg set wg0 private-key key$me listen-port 51820 \
			peer $(wg pubkey <key$other) allowed-ips 10.78.0.$other/32 endpoint 10.77.0.$other:51820
		ip addr add 10.78.0.$me/24 dev wg0; ip link set wg0 mtu 1280 up`

	callerScript = `exec "$CUBE" agent -server -client -edge -bind 10.77.0.1 -data-dir n1`

	inviteScript = `retry "$CUBE" node invite -t '{{.Invitation}}' >invitation`

	calleeScript = `echo 'client { raw_exec = true }' >n2.hcl; retry test -s invitation
		exec "$CUBE" agent -client -bind 10.77.0.2 -data-dir n2 -config n2.hcl -join 10.77.0.1 -invite-file invitation`

	sinkScript = `exec "$BENCH" ` + Command + ` serve :7000`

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
	b.dir, err = os.MkdirTemp("", "cube-bench-")
	if err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cube, err := filepath.Abs(cfg.Cube)
	if err != nil {
		return err
	}
	wireguard, err := filepath.Abs(cfg.WireGuard)
	if err != nil {
		return err
	}
	b.machines = map[int]*machine.Machine{}
	for _, number := range []int{1, 2} {
		m, err := machine.Boot(ctx, number, b.dir, "BENCH="+self, "CUBE="+cube, "WIREGUARD="+wireguard,
			fmt.Sprint("other=", 3-number))
		if err != nil {
			return err
		}
		b.machines[number] = m
	}
	if err := b.machines[1].Connect(ctx, "eth0", b.machines[2]); err != nil {
		return err
	}
	for _, script := range []string{bootScript, handMadeScript} {
		for _, m := range b.machines {
			if _, _, err := m.Sh(ctx, script); err != nil {
				return err
			}
		}
	}
	if err := errors.Join(b.machines[1].Daemon("agent", callerScript), b.machines[2].Daemon("agent", calleeScript),
		b.machines[2].Daemon("sink", sinkScript)); err != nil {
		return err
	}
	if _, _, err := b.machines[1].Sh(ctx, inviteScript+"\n"+taskScript); err != nil {
		return err
	}
	links, _, err := b.machines[1].Sh(ctx, "ip link show type wireguard")
	b.kernel = strings.Contains(links, "cube-wg0")
	return err
}

func (b *testbed) stop() (err error) {
	for _, m := range b.machines {
		err = errors.Join(err, m.Halt())
	}
	return errors.Join(err, os.RemoveAll(b.dir))
}

// processes returns the usage of the machines' processes, by PID.
func (b *testbed) processes() map[int]process.Usage {
	network := func(path string) string {
		name, _ := os.Readlink(path)
		return name
	}
	own := []string{network(b.machines[1].Network()), network(b.machines[2].Network())}
	usage := map[int]process.Usage{}
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err == nil && slices.Contains(own, network("/proc/"+e.Name()+"/ns/net")) {
			usage[pid], _ = process.ReadUsage(pid) // zero if it has just exited
		}
	}
	return usage
}

// cpuTime runs a script on machine 1, and returns the CPU time that both machines use meanwhile. The kernel's WireGuard
// works in threads that belong to neither, so in that case everything on the host counts.
func (b *testbed) cpuTime(ctx context.Context, script string) (time.Duration, error) {
	before, hostBefore := b.processes(), hostCPU()
	_, used, err := b.machines[1].Sh(ctx, script)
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
