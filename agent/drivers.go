package agent

import (
	"crypto/sha256"
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/go-hclog"

	"cube/agent/config"
	"cube/client/driver"
	"cube/client/driver/docker"
	rawexec "cube/client/driver/raw_exec"
)

// hostDrivers returns a factory for the production drivers: docker, plus raw_exec if it is enabled. The docker driver
// is always included so that a node can report that Docker isn't running.
func hostDrivers(dataDir, label string, rawExec bool, names driver.PrivateNetwork,
	logger hclog.Logger) config.DriverFactory {
	return func(owner driver.Owner) ([]driver.Driver, error) {
		d, err := docker.New(docker.Config{Owner: owner, Agent: label, DataDir: filepath.Join(dataDir, "docker"),
			Names: names, Logger: logger.Named("docker")})
		if err != nil {
			return nil, err
		}
		drivers := []driver.Driver{d}
		if !rawExec {
			return drivers, nil
		}
		self, err := os.Executable()
		if err != nil {
			return nil, err
		}
		r, err := rawexec.New(rawexec.Config{Owner: owner, Dir: filepath.Join(dataDir, "raw_exec"), Executable: self,
			Logger: logger.Named("raw_exec")})
		if err != nil {
			return nil, err
		}
		return append(drivers, r), nil
	}
}

// Supervise implements the hidden command that supervises a single raw_exec instance. See package rawexec.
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
