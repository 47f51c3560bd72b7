package agent

import (
	"context"
	"errors"
	"time"

	"cube/internal/lib/signal"
)

// ErrAddressChanged is returned by Run if the machine has a new address in place of the one that the agent detected.
// The caller should create and run a new agent. Listeners, gossip and Raft all depend on the address, and a restart
// already updates each of them.
var ErrAddressChanged = errors.New("the machine's address has changed")

// addressInterval is short enough for the agent to be back before its node is marked as down.
const addressInterval = 2 * time.Second

// addressFollower is implemented by networks whose addresses can change.
type addressFollower interface {
	// FollowAddress returns a function that tells which address has replaced the given one, or "" if none has.
	FollowAddress(address string) (replacement func() string)
}

// watchAddress returns ErrAddressChanged once the machine has a new address, or nil when ctx is done.
func (a *Agent) watchAddress(ctx context.Context) error {
	network, ok := a.cfg.Network.(addressFollower)
	canFollow := ok && a.detectedAddress
	if !canFollow || a.cfg.Dev { // With -dev, a restart would delete the cluster.
		<-ctx.Done()
		return nil
	}
	replacement := network.FollowAddress(a.cfg.Advertise)
	for signal.Pause(ctx, addressInterval) {
		if to := replacement(); to != "" {
			a.logger.Warn("the machine's address has changed; restarting the agent", "from", a.cfg.Advertise, "to", to)
			a.restarting.Store(true)
			return ErrAddressChanged
		}
	}
	return nil
}
