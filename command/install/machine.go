package install

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/internal/lib/resticversion"
	"cube/internal/lib/signal"
	"cube/internal/model"
)

const (
	// lockPatience is how long another installation may take. A first boot often upgrades the whole system.
	lockPatience = 20 * time.Minute
	lockRetry    = 2 * time.Second
)

// Machine is one of the machines that the user has named.
type Machine struct {
	Destination  string // as for ssh
	Plain        bool   // it only runs tasks: it becomes neither a server nor an edge
	Architecture string
	Steps        []Step // what the plan does with it; never nil once there is a plan
	model.InstallFacts

	session   *session
	say       func(format string, args ...any)
	bootID    string
	addresses []string // at which others may reach it, the most likely first
	installed Build    // zero unless the package is installed completely
	running   Build    // zero unless the package's agent runs
	hasRestic bool

	restarted   bool          // by this run
	earlierNode *api.NodeView // from before that, or nil
}

// label names the machine in messages, as the user knows it.
func (m *Machine) label() string {
	return m.Destination[strings.LastIndexAny(m.Destination, "@/")+1:]
}

func (m *Machine) isMember() bool { return m.Cluster != "" }

// inspect finds out everything about the machine, and refuses one that can't run the build. It changes nothing there.
func (m *Machine) inspect(ctx context.Context, packages *Packages) error {
	found, err := m.look(ctx)
	if err != nil {
		return err
	}
	if err := m.checkSystem(found); err != nil {
		return err
	}
	for _, b := range []Build{m.installed, m.running} {
		if b.Version != "" && b.compare(packages.Build) > 0 {
			return fmt.Errorf("it has Cube %s, which is newer than this command's %s. Use that version of the command", b, packages.Build)
		}
	}
	if !m.has(packages.Build) {
		if err := packages.send(ctx, m); err != nil {
			return err
		}
	}
	if err := m.readFacts(ctx); err != nil {
		return err
	}
	m.findAddresses(ctx)
	return nil
}

// look returns the lines of the script's function of that name, by their keys.
func (m *Machine) look(ctx context.Context) (map[string]string, error) {
	out, err := m.session.call(ctx, "look", nil)
	found := map[string]string{}
	for line := range strings.Lines(out) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		found[key] = value
	}
	m.bootID = found["boot"]
	m.running = parseBuild(found["running"])
	if found["package"] == "installed" {
		m.installed = parseBuild(found["installed"])
	}
	return found, err
}

func (m *Machine) checkSystem(found map[string]string) error {
	const byHand = "Use Debian or Ubuntu, or install by hand: see the page 'Install Cube'"
	family := strings.Fields(found["family"])
	m.Architecture = map[string]string{"x86_64": "amd64", "aarch64": "arm64"}[found["architecture"]]
	m.hasRestic = found["restic"] != ""
	switch {
	case !slices.Contains(family, "debian") && !slices.Contains(family, "ubuntu"):
		return fmt.Errorf("%.80q is not supported. %s", found["system"], byHand)
	case found["init"] != "systemd":
		return errors.New("it doesn't run systemd. " + byHand)
	case m.Architecture == "":
		return fmt.Errorf("its processor is %.40q, which Cube doesn't run on. Use a machine with amd64 or arm64", found["architecture"])
	case found["snap"] != "":
		return errors.New("its Docker is a snap, which can't reach Cube's files. Move its containers away, and run 'snap remove docker' there")
	}
	if restic := cmp.Or(found["restic"], found["offered"]); restic != "" { // At a first boot, apt may know no packages.
		return resticversion.Check(restic)
	}
	return nil
}

// has reports whether the machine needs no package.
func (m *Machine) has(b Build) bool {
	runsOlder := m.running.Version != "" && m.running.compare(b) < 0
	return m.installed.Version != "" && m.installed.compare(b) == 0 && !runsOlder
}

func (m *Machine) readFacts(ctx context.Context) error {
	return m.ask(ctx, "new_cube install-helper facts", nil, &m.InstallFacts)
}

// ask runs a command that prints JSON.
func (m *Machine) ask(ctx context.Context, command string, input []byte, answer any) error {
	out, err := m.session.call(ctx, command, input)
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(out), answer)
}

// findAddresses prefers the address that ssh uses. Behind NAT, the machine doesn't know its public one.
func (m *Machine) findAddresses(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	resolved, _ := net.DefaultResolver.LookupIP(ctx, "ip4", m.session.host) // Only a jump host may know it.
	var all []string
	if len(resolved) > 0 && !resolved[0].IsLoopback() {
		all = append(all, resolved[0].String())
	}
	for _, address := range append(all, m.PublicAddress, m.Address) {
		if address != "" && !slices.Contains(m.addresses, address) {
			m.addresses = append(m.addresses, address)
		}
	}
}

// withPackageLock runs a command that needs the package manager, and waits while another program uses that.
func (m *Machine) withPackageLock(ctx context.Context, command string) (string, error) {
	deadline := time.Now().Add(lockPatience)
	for first := true; ; first = false {
		out, err := m.session.call(ctx, command, nil)
		if !errors.Is(err, errLocked) || time.Now().After(deadline) {
			return out, err
		}
		if first {
			m.say("waiting for another program to finish installing packages")
		}
		if !signal.Pause(ctx, lockRetry) {
			return "", context.Cause(ctx)
		}
	}
}
