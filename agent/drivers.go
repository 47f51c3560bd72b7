package agent

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"cube/agent/config"
	"cube/api"
	"cube/client/driver"
	"cube/client/driver/docker"
	"cube/client/driver/java"
	"cube/client/driver/qemu"
	"cube/client/driver/sandbox"
	"cube/client/driver/supervised"
	"cube/client/storage/lease"
)

// hostDrivers returns a factory for the production drivers: docker, plus those that are enabled. The docker driver
// is always included so that a node can report that Docker isn't running.
func hostDrivers(dataDir, label string, enabled func(driver string) bool, network driver.PrivateNetwork,
	logger hclog.Logger) config.DriverFactory {
	return func(owner driver.Owner) ([]driver.Driver, error) {
		boot, _ := supervised.BootID() // empty if the agent can't tell
		d, err := docker.New(docker.Config{Owner: owner, Agent: label, DataDir: filepath.Join(dataDir, "docker"),
			Network: network, BootID: boot, Logger: logger.Named("docker")})
		if err != nil {
			return nil, err
		}
		drivers := []driver.Driver{d}
		programs := map[string]sandbox.Program{api.DriverExec: sandbox.Exec{}, api.DriverJava: java.Program{},
			api.DriverQEMU: qemu.Program{}, supervised.Name: nil}
		for _, name := range slices.Sorted(maps.Keys(programs)) {
			d, err := programDriver(supervised.Config{Owner: owner, Dir: filepath.Join(dataDir, name),
				Disabled: !enabled(name), Logger: logger.Named(name)}, programs[name], filepath.Dir(dataDir))
			if err != nil {
				return nil, err
			}
			if d != nil {
				drivers = append(drivers, d)
			}
		}
		return drivers, nil
	}
}

// programDriver returns the driver for p, or raw_exec if p is nil. It returns nil for a disabled driver, unless that
// has instances left. Those would otherwise run on with nobody to stop them or to keep their ports closed.
func programDriver(c supervised.Config, p sandbox.Program, hidden string) (d driver.Driver, err error) {
	if _, err := os.Stat(c.Dir); err != nil && c.Disabled {
		return nil, nil
	}
	if p == nil {
		d, err = supervised.New(c)
	} else {
		d, err = sandbox.New(c, p, hidden)
	}
	if err == nil && c.Disabled {
		if left, err := d.List(context.Background()); err == nil && len(left) == 0 {
			return nil, d.Close()
		}
	}
	return d, err
}

func (a *Agent) driverEnabled(name string) bool {
	if api.TraitsOf(name).Sandboxed {
		return a.cfg.Client.Sandbox
	}
	return a.cfg.Client.RawExec
}

// Supervise implements the hidden command that supervises a single program. See package supervised.
// The command also runs a pauseGuard, and a lease.Keeper.
func Supervise(args []string) int {
	if len(args) == 1 && args[0] == guardFlag {
		return guardPause(os.Stdin)
	}
	if len(args) == 1 && args[0] == lease.Flag {
		keepHelperSmall()
		return lease.Serve()
	}
	return sandbox.Supervise(args)
}

// agentLabel returns an identifier for the agent that stays the same even if its data directory is wiped. Each agent
// locks its data directory, so the path is enough to tell apart agents on the same host. The other inputs distinguish
// agents that share a Docker engine but have separate file systems.
func agentLabel(name, address, dataDir string) string {
	host, _ := os.Hostname() // the name and address suffice if this fails
	if abs, err := filepath.Abs(dataDir); err == nil {
		dataDir = abs
	}
	sum := sha256.Sum256([]byte(strings.Join([]string{host, name, address, dataDir}, "\x00")))
	return hex.EncodeToString(sum[:16])
}
