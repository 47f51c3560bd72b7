package edge

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"cube/internal/protocol/rpc"
)

// Subscription returns the routing data that the process needs from the servers, or nil if it needs nothing or is not
// running. The channel is closed when the result changes for a reason other than Apply.
func (s *Supervisor) Subscription() (*rpc.Subscription, <-chan struct{}) {
	changed := s.resubscribed.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.running {
		return nil, changed
	}
	subscription := s.status.Subscription
	if !subscription.Edge && len(subscription.Names) == 0 {
		return nil, changed
	}
	return &subscription, changed
}

// Apply passes an update to the process. If Apply returns nil, the update has taken effect and is reflected in
// Subscription.
func (s *Supervisor) Apply(ctx context.Context, u *rpc.RoutingUpdate) error {
	r := request{Method: methodApply, Update: u}
	s.updating.Lock()
	defer s.updating.Unlock()
	s.mu.Lock()
	running := s.running
	s.mu.Unlock()
	if !running {
		return errors.New("the edge process is not running")
	}
	// Ignore cancellation. Otherwise, the process could apply an update that is missing from the saved table.
	var latest status
	if err := call(context.WithoutCancel(ctx), s.cfg.Dir, r, &latest); err != nil {
		return fmt.Errorf("failed to update the edge process: %w", err)
	}
	s.change(func() {
		s.setStatus(&latest)
		if r.Update != nil {
			s.table.merge(r.Update, latest.Subscription.Names)
		}
	})
	return nil
}

// RequestTotals reads the process's request counters for the named services; see table.Table.RequestTotals.
func (s *Supervisor) RequestTotals(ctx context.Context, services []string) (map[string]rpc.RequestTotal, error) {
	var totals requestTotals
	if err := call(ctx, s.cfg.Dir, request{Method: methodRequests, Services: services}, &totals); err != nil {
		return nil, fmt.Errorf("failed to read the edge process's request counters: %w", err)
	}
	return totals.ByService, nil
}

// await waits for the process, and makes a call that may block for any time.
func (s *Supervisor) await(ctx context.Context, r request, answer any) error {
	s.waitFor(ctx, func() bool { return s.running })
	conn, err := dialControl(s.cfg.Dir)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if err := send(conn, r); err != nil {
		return err
	}
	_ = conn.SetDeadline(time.Time{}) // Heartbeats detect a hung process.
	return json.NewDecoder(conn).Decode(answer)
}
