package containers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"cube/internal/test/hello/helloimage"
	"cube/internal/tools/bench/machine"
)

const (
	routerScript = `ip link add lan address 02:77:00:00:00:fe up type bridge; ip addr add 10.77.0.254/24 dev lan`

	addressScript = `ip addr add 10.77.0.$me/24 dev eth0; ip link set eth0 up; ip route add default via 10.77.0.254`

	engineScript = `echo {} >docker$me.json
		exec dockerd --config-file docker$me.json --data-root "$HOME/docker$me" \
			-H unix:///run/docker.sock -H "unix://$HOME/docker$me.sock" \
			--exec-opt native.cgroupdriver=cgroupfs --cgroup-parent "/${HOME##*/}"`

	// Cgroups are the only trace that containers leave on the host. They can stay busy for a moment.
	cleanupScript = `for d in /sys/fs/cgroup/"$0" /sys/fs/cgroup/*/"$0"; do
			[ ! -d "$d" ] || find "$d" -type d -delete || { sleep 2; find "$d" -type d -delete; }
		done`
)

// testbed is three machines, each with its own Docker engine, and the router that connects them.
type testbed struct {
	dir      string
	router   *machine.Machine
	machines []*machine.Machine
}

// start boots the machines, and gives their engines an image of the program hello.
func (b *testbed) start(ctx context.Context, hello string, env ...string) (err error) {
	b.dir, err = os.MkdirTemp("", "cube-bench-")
	if err != nil {
		return err
	}
	b.router, err = machine.Boot(ctx, 254, b.dir)
	if err != nil {
		return err
	}
	if _, _, err := b.router.Sh(ctx, routerScript); err != nil {
		return err
	}
	for i := range 3 {
		if err := b.addMachine(ctx, i+1, env); err != nil {
			return err
		}
	}
	for _, m := range b.machines {
		if _, _, err := m.Sh(ctx, "retry docker version"); err != nil {
			return err
		}
		if err := helloimage.Import(ctx, "unix://"+m.Path("/run/docker.sock"), helloimage.Tag, hello); err != nil {
			return err
		}
	}
	return nil
}

func (b *testbed) addMachine(ctx context.Context, number int, env []string) error {
	m, err := machine.Boot(ctx, number, b.dir, env...)
	if err != nil {
		return err
	}
	b.machines = append(b.machines, m)
	link := fmt.Sprint("port", number)
	if err := b.router.Connect(ctx, link, m); err != nil {
		return err
	}
	if _, _, err := b.router.Sh(ctx, "ip link set "+link+" master lan up"); err != nil {
		return err
	}
	if _, _, err := m.Sh(ctx, addressScript); err != nil {
		return err
	}
	return m.Daemon("dockerd", engineScript)
}

func (b *testbed) stop() (err error) {
	if b.router != nil {
		for _, m := range append(b.machines, b.router) {
			err = errors.Join(err, m.Halt())
		}
		out, failed := exec.Command("sh", "-ec", cleanupScript, filepath.Base(b.dir)).CombinedOutput()
		if failed != nil {
			err = errors.Join(err, fmt.Errorf("failed to remove the cgroups: %w: %s", failed, out))
		}
	}
	return errors.Join(err, os.RemoveAll(b.dir))
}

// cutPower halts machine 3. It unplugs the machine first, or the kernel would tell the others by closing connections.
func (b *testbed) cutPower(ctx context.Context) error {
	_, _, err := b.router.Sh(ctx, "ip link set port3 down")
	return errors.Join(err, b.machines[2].Halt())
}

// processes returns the /proc directories of the machines' processes, by program name.
func processes(machines ...*machine.Machine) map[string][]string {
	found := map[string][]string{}
	for _, m := range machines {
		dirs, _ := filepath.Glob(m.Path("/proc/[0-9]*")) // the pattern is valid
		for _, dir := range dirs {
			if comm, err := os.ReadFile(dir + "/comm"); err == nil {
				name := strings.TrimSpace(string(comm))
				found[name] = append(found[name], dir)
			}
		}
	}
	return found
}

// running counts instances. It asks the kernel, so all systems are measured alike, and none has to answer queries.
func running(machines ...*machine.Machine) int { return len(processes(machines...)["hello"]) }

func awaitRunning(ctx context.Context, want int, machines []*machine.Machine) error {
	for running(machines...) < want {
		if err := sleep(ctx, 200*time.Millisecond); err != nil {
			return fmt.Errorf("only %d of %d instances are running: %w", running(machines...), want, err)
		}
	}
	return nil
}

// dockerPrograms are the names of the engine's processes.
var dockerPrograms = []string{"dockerd", "docker-proxy", "containerd", "containerd-shim"}

// memory returns the sum of a field of smaps over the processes with these /proc directories, in MiB.
func memory(field string, dirs []string) (mib float64) {
	for _, dir := range dirs {
		rollup, _ := os.ReadFile(dir + "/smaps_rollup") // empty if the process has just exited
		_, rest, _ := strings.Cut(string(rollup), "\n"+field+":")
		var kib float64
		if _, err := fmt.Sscan(rest, &kib); err == nil {
			mib += kib / 1024
		}
	}
	return mib
}

// processesExcept returns the /proc directories of the processes that are neither Docker's nor one of the others.
func processesExcept(others []string, machines ...*machine.Machine) (found []string) {
	for name, dirs := range processes(machines...) {
		if !slices.Contains(dockerPrograms, name) && !slices.Contains(others, name) {
			found = append(found, dirs...)
		}
	}
	return found
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
