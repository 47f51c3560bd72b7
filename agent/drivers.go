package agent

import (
	"crypto/sha256"
	"encoding/hex"
	"os"
	"path/filepath"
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
		configOf := func(name string) rawexec.Config {
			return rawexec.Config{Owner: owner, Dir: filepath.Join(dataDir, name),
				Hidden: []string{filepath.Dir(dataDir)}, Logger: logger.Named(name)}
		}
		if enabled(rawexec.Name) {
			r, err := rawexec.New(configOf(rawexec.Name))
			if err != nil {
				return nil, err
			}
			drivers = append(drivers, r)
		}
		for _, p := range []rawexec.Program{rawexec.Exec{}, java.Program{}, qemu.Program{}} {
			if !enabled(p.Name()) {
				continue
			}
			s, err := rawexec.NewSandbox(configOf(p.Name()), p)
			if err != nil {
				return nil, err
			}
			drivers = append(drivers, s)
		}
		return drivers, nil
	}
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
