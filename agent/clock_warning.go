package agent

import (
	"time"

	"cube/internal/protocol/identity"
)

// checkClock warns once if the agent's certificate seems to have been issued in the future. This happens when a machine
// without a real-time clock reboots, or when its clock is set back.
func (a *Agent) checkClock() {
	behind := time.Until(a.credentials().Self().Expires) - identity.Lifetime
	isBehind := behind > time.Hour
	wasBehind := a.clockBehind.Swap(isBehind)
	if isBehind && !wasBehind {
		a.logger.Warn("this machine's clock is behind the servers' clocks", "by", behind.Round(time.Minute))
	}
}
