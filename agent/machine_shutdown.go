package agent

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"
)

const (
	// shutdownLimit is how long systemd lets a whole reboot take.
	shutdownLimit = 30 * time.Minute
	// stateTimeout is how long systemd gets to say whether it is shutting down. It kills the agent after 90 seconds.
	stateTimeout = time.Minute
)

// MachineIsStopping reports whether systemd or OpenRC is rebooting the machine or switching it off. The signal doesn't
// tell: the agent gets the same one when only its service restarts.
func MachineIsStopping() bool {
	if _, err := os.Stat("/run/systemd/system"); err != nil {
		return readText("/run/openrc/softlevel") == "shutdown"
	}
	ctx, cancel := context.WithTimeout(context.Background(), stateTimeout)
	defer cancel()
	state, _ := exec.CommandContext(ctx, "systemctl", "is-system-running").Output() // fails unless it is "running"
	return strings.TrimSpace(string(state)) == "stopping"
}

// awaitStop returns when the agent may begin to stop. If the machine is going down, it first stops the instances. The
// rest of the agent keeps running meanwhile, so the instances can reach other services, and the servers take them out
// of rotation.
func (a *Agent) awaitStop(ctx context.Context, requested <-chan struct{}) error {
	select {
	case <-requested:
	case <-ctx.Done():
		return nil
	}
	if a.client == nil || a.cfg.Dev {
		return nil
	}
	if a.cfg.Executable == "" || !MachineIsStopping() {
		return nil
	}
	if a.cfg.NotifySocket != "" {
		a.notifySystemd(fmt.Sprint("STATUS=Stopping all instances\nEXTEND_TIMEOUT_USEC=", shutdownLimit.Microseconds()))
	}
	if err := a.client.StopForShutdown(ctx); err != nil {
		return fmt.Errorf("failed to stop all instances before the machine shuts down: %w", err)
	}
	a.logger.Info("stopped the instances, because the machine is shutting down")
	return nil
}
