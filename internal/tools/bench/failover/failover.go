// Package failover repeatedly kills the leader under load. It measures how long writes are unavailable and checks that
// no acknowledged write is lost.
package failover

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"cube/internal/tools/bench/cluster"
	"cube/internal/tools/bench/result"
)

// Config configures the scenario.
type Config struct {
	Cluster cluster.Config
	Times   int // number of times to kill the leader
	Rate    int // writes per second
	// Freeze suspends the leader's process instead of killing it. Its connections hang instead of being reset, as if
	// its machine had lost power.
	Freeze   bool
	Progress func(format string, args ...any)
}

const (
	warmUp          = time.Second            // how long to write before each kill
	coolDown        = 500 * time.Millisecond // how long to keep writing after recovery
	recoveryTimeout = 30 * time.Second       // maximum wait for a write to succeed
	replayTimeout   = 5 * time.Minute        // maximum wait for a restarted server
)

// Run kills the leader cfg.Times times and reports the results.
func Run(ctx context.Context, cfg Config) (_ *result.Result, err error) {
	servers, err := cluster.Start(ctx, cfg.Cluster)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, servers.Stop()) }()
	w := newWriters(servers, cfg.Rate)
	if err := w.start(ctx); err != nil {
		return nil, err
	}
	defer w.stop()
	var gaps []time.Duration
	for n := range cfg.Times {
		gap, err := failOver(ctx, cfg, servers, w)
		if err != nil {
			return nil, fmt.Errorf("failover %d of %d failed: %w", n+1, cfg.Times, err)
		}
		gaps = append(gaps, gap)
		cfg.Progress("%d of %d: the next write was accepted after %d ms", n+1, cfg.Times, gap.Milliseconds())
	}
	w.stop()
	if err := servers.AwaitLeader(ctx); err != nil {
		return nil, err
	}
	if err := w.verifyJobs(ctx); err != nil {
		return nil, err
	}
	return report(cfg, servers, gaps, w), nil
}

func report(cfg Config, servers *cluster.Cluster, gaps []time.Duration, w *writers) *result.Result {
	r := result.New("failover")
	r.Set("servers", servers.Size())
	r.Set("times", cfg.Times)
	r.Set("writes per second", cfg.Rate)
	r.Set("the leader is", map[bool]string{false: "killed", true: "frozen"}[cfg.Freeze])
	slices.Sort(gaps)
	at := func(p float64) float64 { return gaps[min(len(gaps)-1, int(p*float64(len(gaps))))].Seconds() * 1000 }
	r.AtMost("next accepted write, p50", at(0.5), "ms", 1000)
	r.AtMost("next accepted write, p99", at(0.99), "ms", 2000)
	r.Add("next accepted write, slowest", at(1), "ms")
	r.AtMost("acknowledged writes lost", float64(w.lost), "", 0)
	r.Add("acknowledged writes", float64(w.acknowledged), "")
	for _, code := range slices.Sorted(maps.Keys(w.failed)) {
		r.Add("failed attempts: "+string(code), float64(w.failed[code]), "")
	}
	for _, message := range slices.Sorted(maps.Keys(w.unexpected)) {
		r.Note("Unexpected error in %d of the attempts: %s", w.unexpected[message], message)
	}
	r.Note("Failover time is measured from the signal until a subsequent write is acknowledged. Each write is retried on the next server until it is acknowledged. After each failover, all acknowledged writes are sent again with the same request ID, and the servers must return the original result. At the end, each job must reflect its last write.")
	return r
}

// failOver kills the leader once and returns how long it took for the cluster to accept a write again.
func failOver(ctx context.Context, cfg Config, servers *cluster.Cluster, w *writers) (time.Duration, error) {
	if err := sleep(ctx, warmUp); err != nil {
		return 0, err
	}
	leader, ok := servers.Leader(ctx)
	if !ok {
		return 0, errors.New("no leader")
	}
	began := time.Now()
	accepted := w.nextAccepted(began)
	if err := takeDown(cfg, servers, leader); err != nil {
		return 0, err
	}
	var gap time.Duration
	select {
	case at := <-accepted:
		gap = at.Sub(began)
	case <-time.After(recoveryTimeout):
		return 0, fmt.Errorf("no write was accepted for %s", recoveryTimeout)
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	if err := sleep(ctx, coolDown); err != nil {
		return 0, err
	}
	if cfg.Freeze { // Freezing simulates a power failure, so kill and restart the server instead of resuming it.
		if err := servers.Kill(leader); err != nil {
			return 0, err
		}
	}
	if err := servers.Restart(leader); err != nil {
		return 0, err
	}
	if err := servers.AwaitLeader(ctx); err != nil {
		return 0, err
	}
	if err := w.verifyWrites(ctx); err != nil {
		return 0, err
	}
	return gap, awaitReplay(ctx, servers, leader)
}

// awaitReplay waits until a restarted server has caught up. Until then, killing the leader would be a second failure.
func awaitReplay(ctx context.Context, servers *cluster.Cluster, restarted int) error {
	ctx, cancel := context.WithTimeout(ctx, replayTimeout)
	defer cancel()
	other, err := servers.API((restarted + 1) % servers.Size()).Health(ctx)
	for err == nil {
		if own, err := servers.API(restarted).Health(ctx); err == nil && own.Index >= other.Index {
			return nil
		}
		err = sleep(ctx, 10*retryDelay)
	}
	return fmt.Errorf("the restarted server did not catch up: %w", err)
}

func takeDown(cfg Config, servers *cluster.Cluster, leader int) error {
	if cfg.Freeze {
		return servers.Freeze(leader)
	}
	return servers.Kill(leader)
}

func sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
