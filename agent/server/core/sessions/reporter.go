package sessions

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

const (
	// reportInterval is how often a server reports when nothing has changed. These reports act as heartbeats.
	reportInterval = 2 * time.Second
	// reportTimeout is how long to wait for the leader to respond. Processing a report takes only microseconds.
	reportTimeout = 3 * time.Second
	// reportRetry is how long to wait before retrying a failed report.
	reportRetry = 250 * time.Millisecond
)

// Reporter sends a server's sessions to the leader: the full list after each leader change, followed by incremental
// updates.
type Reporter struct {
	Server   string
	Boot     uint64 // Boot is a value that changes each time the server starts.
	Registry *Registry
	// Leader returns the leader's ID, or "" if there is none. LeaderChanged returns a channel that is closed when the
	// leader may have changed.
	Leader        func() string
	LeaderChanged func() <-chan struct{}
	Send          func(ctx context.Context, leader string, r *rpc.SessionReport) (*rpc.SessionAnswer, error)
	Logger        hclog.Logger
}

// Run sends reports until ctx is done.
func (r *Reporter) Run(ctx context.Context) error {
	var (
		last string // leader that accepted the last report; "" forces a full report
		seq  uint64
	)
	for ctx.Err() == nil {
		elected, changed := r.LeaderChanged(), r.Registry.changed.Wait()
		leader := r.Leader()
		if leader == "" {
			last = ""
			select {
			case <-elected:
			case <-ctx.Done():
			}
			continue
		}
		seq++
		report := &rpc.SessionReport{Server: r.Server, Boot: r.Boot, Seq: seq, Full: leader != last}
		report.Up, report.Down = r.Registry.take(report.Full)
		resp, err := r.send(ctx, leader, report)
		switch {
		case err != nil:
			last = ""
			r.Logger.Debug("the leader did not accept the session report", "leader", leader, "error",
				err)
			signal.Pause(ctx, reportRetry)
			continue
		case resp.Full:
			last = ""
			if report.Full {
				// The leader shouldn't ask for a full report right after receiving one. Pause to avoid a busy loop.
				signal.Pause(ctx, reportRetry)
			}
			continue
		}
		last = leader
		r.Registry.setBalance(*resp)
		timer := time.NewTimer(reportInterval)
		select {
		case <-elected:
		case <-changed:
		case <-timer.C:
		case <-ctx.Done():
		}
		timer.Stop()
	}
	return nil
}

func (r *Reporter) send(ctx context.Context, leader string, report *rpc.SessionReport) (*rpc.SessionAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	return r.Send(ctx, leader, report)
}
