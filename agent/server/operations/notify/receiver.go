package notify

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/lib/backoff"
	"cube/internal/lib/signal"
)

const (
	firstRetry = time.Second
	maxRetry   = 5 * time.Minute // A receiver that times out after accepting a message gets at most 12 copies an hour.
	// maxFirstWait limits the first Retry-After for a message. The URLs that Discord hands out select an old version of
	// its API, which gives that in milliseconds. A receiver that means seconds can ask again.
	maxFirstWait = 10 * time.Second
	// commitLag is how many notifications a receiver may skip before its cursor is committed. A new leader can cheaply
	// skip them again, but the stored cursor must stay well within fsm.MaxNotifications.
	commitLag = 100
)

// errDiscarded means that the receiver works, but will never accept this message. Retrying would block all later
// messages.
var errDiscarded = errors.New("the message was rejected and will not be retried")

// step is what a receiver should do next.
type step struct {
	body   *message         // the message to send; nil if there is none
	cursor fsm.NotifyCursor // the cursor after the message has been sent
	wait   time.Duration    // if body is nil, how long to wait for a notification; 0 means indefinitely
}

// receiver delivers messages to one webhook, in order.
type receiver struct {
	webhook  Webhook
	endpoint endpoint
	leader   *Leader
	logger   hclog.Logger

	recovered signal.Broadcast            // ends the backoff after a successful test message
	problem   atomic.Pointer[api.Problem] // nil unless the latest attempt failed
}

// run sends messages until ctx is done or a Raft write fails.
func (r *receiver) run(ctx context.Context) error {
	var cursor fsm.NotifyCursor
	for _, c := range r.leader.Machine.Snapshot().NotifyCursors() {
		if c.Receiver == r.webhook.Name {
			cursor = c
		}
	}
	if r.endpoint.url == "" { // Report this now, rather than when the first notification is due.
		r.record(ctx, errURLLost)
	}
	committed, delay := cursor.Position, firstRetry
	for ctx.Err() == nil {
		queued := r.leader.Machine.Watch(fsm.WatchKey{Table: fsm.TableNotifications})
		recovered := r.recovered.Wait()
		next := r.webhook.next(cursor, r.leader.Machine.Snapshot(), r.leader.Now())
		if next.body != nil {
			err := r.deliver(ctx, next.body)
			if err != nil && !errors.Is(err, errDiscarded) {
				throttled, _ := errors.AsType[throttledError](err)
				if delay == firstRetry {
					throttled.wait = min(throttled.wait, maxFirstWait)
				}
				signal.Wait(ctx, recovered, time.Now().Add(max(delay, throttled.wait)))
				delay = backoff.Next(firstRetry, maxRetry, delay)
				continue
			}
		}
		cursor, delay = next.cursor, firstRetry
		if next.body != nil || cursor.Position-committed >= commitLag {
			if err := r.leader.Apply(&fsm.AdvanceNotifyCursor{NotifyCursor: cursor}); err != nil {
				return err
			}
			committed = cursor.Position
			continue
		}
		var deadline time.Time
		if next.wait > 0 {
			deadline = time.Now().Add(next.wait)
		}
		signal.Wait(ctx, queued, deadline)
	}
	return nil
}

// deliver makes one attempt to send a queued message and records the outcome. A rejection can mean that either the
// message or the URL is wrong, so deliver only gives up on the message if the receiver accepts a minimal one.
func (r *receiver) deliver(ctx context.Context, body *message) error {
	err := r.endpoint.post(ctx, r.leader.Dial, body)
	if _, rejected := errors.AsType[rejectedError](err); rejected {
		minimalErr := r.endpoint.post(ctx, r.leader.Dial, rejectedMessage(body))
		if minimalErr == nil {
			err = fmt.Errorf("%w: %w", err, errDiscarded)
		} else {
			err = fmt.Errorf("%w: the receiver also refused a minimal message, so the URL may be wrong", err)
		}
	}
	r.record(ctx, err)
	return err
}

// record stores the outcome of an attempt. It logs a failure only if it differs from the previous one, or if the
// message is lost.
func (r *receiver) record(ctx context.Context, err error) {
	if ctx.Err() != nil { // A canceled attempt says nothing about the receiver.
		return
	}
	if err == nil {
		previous := r.problem.Swap(nil)
		if previous != nil {
			r.logger.Info("delivery succeeded after previous failures")
		}
		return
	}
	p := wording.WebhookProblem(r.leader.Name, r.webhook.Name, err.Error())
	previous := r.problem.Swap(&p)
	repeated := previous != nil && previous.Reason == p.Reason
	if !repeated || errors.Is(err, errDiscarded) {
		r.logger.Warn("delivery failed", "error", err)
	}
}
