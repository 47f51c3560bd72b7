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
	rawexec "cube/client/driver/raw_exec"
)

// hostDrivers returns a factory for the production drivers: docker, plus those that are enabled. The docker driver
// is always included so that a node can report that Docker isn't running.
func hostDrivers(dataDir, label string, enabled func(driver string) bool, names driver.PrivateNetwork,
	logger hclog.Logger) config.DriverFactory {
	return func(owner driver.Owner) ([]driver.Driver, error) {
		d, err := docker.New(docker.Config{Owner: owner, Agent: label, DataDir: filepath.Join(dataDir, "docker"),
			Names: names, Logger: logger.Named("docker")})
		if err != nil {
			return nil, err
		}
		drivers := []driver.Driver{d}
		programs := map[string]rawexec.Program{api.DriverExec: rawexec.Exec{}, api.DriverJava: java.Program{},
			api.DriverQEMU: qemu.Program{}, rawexec.Name: nil}
		for _, name := range slices.Sorted(maps.Keys(programs)) {
			d, err := programDriver(rawexec.Config{Owner: owner, Dir: filepath.Join(dataDir, name),
				Hidden: []string{filepath.Dir(dataDir)}, Disabled: !enabled(name), Logger: logger.Named(name)},
				programs[name])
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
func programDriver(c rawexec.Config, p rawexec.Program) (d *rawexec.Driver, err error) {
	if _, err := os.Stat(c.Dir); err != nil && c.Disabled {
		return nil, nil
	}
	if p == nil {
		d, err = rawexec.New(c)
	} else {
		d, err = rawexec.NewSandbox(c, p)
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

// Supervise implements the hidden command that supervises a single program. See package rawexec.
// The command also runs a pauseGuard.
func Supervise(args []string) int {
	if len(args) == 1 && args[0] == guardFlag {
		return guardPause(os.Stdin)
	}
	return rawexec.Supervise(args)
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
