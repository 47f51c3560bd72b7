package notify

import (
	"context"
	"fmt"
	"slices"

	"cube/api"
)

// TrySettings implements settings.Subsystem. Only a message shows whether a URL works, so it sends one to each new URL.
func (s *Service) TrySettings(ctx context.Context, old, next *api.Settings) error {
	snapshot := s.replica.Snapshot()
	if snapshot.Held() {
		return nil
	}
	h := next.Heartbeat
	newHeartbeat := h != nil && (old.Heartbeat == nil || *old.Heartbeat != *h)
	if newHeartbeat {
		if err := heartbeatEndpoint(h).get(ctx, s.dial); err != nil {
			return fmt.Errorf("heartbeat: a test call failed: %w", err)
		}
	}
	for _, w := range next.Webhooks {
		if slices.ContainsFunc(old.Webhooks, func(o api.Webhook) bool { return o.URL == w.URL && o.CA == w.CA }) {
			continue
		}
		m := testMessage(snapshot, w.Name, s.replica.Name(), s.replica.Time())
		if err := Webhook(w).endpoint().post(ctx, s.dial, m); err != nil {
			return fmt.Errorf("notify %q: a test message failed: %w", w.Name, err)
		}
	}
	return nil
}
