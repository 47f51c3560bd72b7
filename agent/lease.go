package agent

import (
	"fmt"
	"os"

	"cube/client/storage/lease"
	"cube/internal/lib/version"
)

// leaseHost returns nil unless the agent can see and signal the processes of containers.
func (a *Agent) leaseHost(clientDir string) lease.Host {
	ownsContainers := os.Geteuid() == 0 && !engineIsElsewhere(os.Getenv("DOCKER_HOST")) && a.cfg.Client.Drivers == nil
	binary, err := os.Stat(a.cfg.Executable)
	if err != nil || !ownsContainers || a.cfg.Dev {
		return nil
	}
	return lease.Process{ClientDir: clientDir, Executable: a.cfg.Executable, Version: func() string {
		self := a.connector.Credentials.Self() // The process only reads its credentials once.
		return fmt.Sprint(version.Number, binary.ModTime().UnixNano(), binary.Size(), self.ID, self.RootPin())
	}}
}
