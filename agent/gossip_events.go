package agent

import (
	"context"

	"cube/api"
	"cube/internal/signal"
)

// followGossip notifies changed of each gossip event until ctx is done. If events is closed earlier, it still waits for
// ctx, because the agent stops when one of its functions returns.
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
