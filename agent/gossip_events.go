package agent

import (
	"context"

	"cube/api"
	"cube/internal/lib/signal"
)

// followGossip broadcasts a notification for every gossip event. It blocks until ctx is done even if the events channel
// is closed, because returning early would shut down the agent.
func followGossip(ctx context.Context, events <-chan api.MemberEvent, changed *signal.Broadcast) error {
	for {
		select {
		case _, ok := <-events:
			if !ok {
				<-ctx.Done()
				return nil
			}
			changed.Notify()
		case <-ctx.Done():
			return nil
		}
	}
}
