package watch

import (
	"bytes"
	"context"
	"net/url"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"cube/agent/server/core/replica"
	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/share"
	"cube/internal/lib/signal"
)

const (
	readInterval = time.Second     // minimum time between reads; users can't keep up with faster updates
	mapInterval  = 2 * time.Second // replaces readInterval for the map, which covers every node
	pollInterval = 3 * time.Second // for routes that don't block
	// refusedInterval applies after errors that are unlikely to go away. It is long because every denied request is
	// written to the audit log.
	refusedInterval = 15 * time.Second
	// blockFor is the maximum wait time for a blocking query. The limit is needed because some responses can change
	// without the index advancing.
	blockFor = 10 * time.Second
	// electionWait is how long to wait for a new leader before falling back to stale reads. An election
	// shouldn't cause a warning in the UI.
	electionWait = replica.ElectionTime
)

// feed reruns a single query and caches the latest result.
type feed struct {
	hub    *Hub
	caller api.Caller
	target *url.URL

	latest  atomic.Pointer[result] // nil until the first read returns; only written by run
	changed signal.Broadcast

	cancel      context.CancelFunc
	running     sync.WaitGroup
	subscribers int // guarded by Hub.mu
}

// result is the outcome of a read. It is immutable.
type result struct {
	body    *body // nil if the read failed
	stale   bool
	code    api.Code
	failure string
}

func (r *result) message(id uint32) SubscriptionMessage {
	if r.body == nil {
		return SubscriptionMessage{Sub: id, Error: &api.Error{Code: r.code, Message: r.failure}}
	}
	return SubscriptionMessage{Sub: id, Body: r.body.plain, gzipped: r.body.gzipped, Stale: r.stale}
}

func (f *feed) run(ctx context.Context) {
	defer f.publish(result{code: api.CodeUnavailable}) // releases the last body
	for ctx.Err() == nil {
		f.runUntilLeaderChanges(ctx)
	}
}

// runUntilLeaderChanges reruns the query in a loop. It returns as soon as the leader changes, because a request that is
// waiting for a failed leader would take many seconds to time out.
func (f *feed) runUntilLeaderChanges(ctx context.Context) {
	changed := f.hub.leadership.LeaderChanged()
	_, _, hasLeader := f.hub.leadership.LeaderInfo()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { // exits when ctx is canceled
		signal.Wait(ctx, changed, time.Time{})
		cancel()
	}()
	latest := f.latest.Load()
	hasFreshResult := latest != nil && !latest.stale
	if !hasLeader && hasFreshResult {
		signal.Pause(ctx, electionWait)
	}
	var index uint64
	for ctx.Err() == nil {
		started := time.Now()
		r, next := f.read(ctx, index, !hasLeader)
		if hasLeader && lostLeader(r.code) {
			// The leader is unreachable, but Raft hasn't noticed yet. Fall back to a stale read, and retry the leader
			// next time without blocking.
			r, _ = f.read(ctx, 0, true)
		}
		interrupted := ctx.Err() != nil || r.code == api.CodeRoleEnded
		if r.body != nil || !interrupted {
			f.publish(r)
		}
		signal.Pause(ctx, f.pause(r.code, next != index, time.Since(started)))
		index = next
	}
}

func lostLeader(c api.Code) bool {
	return c == api.CodeNoLeader || c == api.CodeNotLeader || c == api.CodeUnavailable
}

// pause returns how long to wait after a read.
func (f *feed) pause(failure api.Code, newIndex bool, took time.Duration) time.Duration {
	switch {
	case failure == api.CodeForbidden || failure == api.CodeInvalid || failure == api.CodeTooLarge:
		return refusedInterval
	case f.target.Path == "/v1/map":
		return mapInterval
	case failure == "" && !newIndex:
		return max(readInterval, pollInterval-took)
	}
	return readInterval
}

// read makes one request and returns its result and index. If the result has a body, the caller must publish the
// result.
func (f *feed) read(ctx context.Context, index uint64, stale bool) (result, uint64) {
	target := *f.target
	query := target.Query()
	query.Set("index", strconv.FormatUint(index, 10))
	query.Set("wait", blockFor.String())
	if stale {
		query.Set("stale", "true")
	}
	target.RawQuery = query.Encode()
	var buffer bytes.Buffer
	header, err := f.hub.get(ctx, f.caller, &target, contentTypeJSON, func(p []byte) error {
		if buffer.Len()+len(p) > maxBodySize {
			return api.Errorf(api.CodeTooLarge, "the response is too large to watch: the limit is %d MiB",
				maxBodySize>>20)
		}
		buffer.Write(p)
		return nil
	})
	if err != nil {
		return result{code: api.CodeOf(err), failure: err.Error()}, 0
	}
	index, _ = strconv.ParseUint(header.Get(rest.HeaderIndex), 10, 64) // Routes that don't block may omit the index.
	b := f.hub.bodies.acquire(buffer.Bytes())
	if !f.hub.bodyBytes.Take(f.caller.Subject, b.size(), share.Soft(f.hub.memory/memoryPerBodyByte)) {
		f.hub.bodies.release(b)
		return result{code: api.CodeTooLarge, failure: "you are watching too much data: close some tabs"}, 0
	}
	return result{body: b, stale: stale}, index
}

// publish replaces the latest result and wakes the subscribers, unless nothing has changed.
func (f *feed) publish(r result) {
	previous := f.latest.Load()
	if previous != nil && previous.body != nil {
		f.hub.bodies.release(previous.body)
		f.hub.bodyBytes.Release(f.caller.Subject, previous.body.size())
	}
	if previous == nil || *previous != r {
		f.latest.Store(&r)
		f.changed.Notify()
	}
}
