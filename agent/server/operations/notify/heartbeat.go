package notify

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/model"
)

const (
	heartbeatInterval = 3 * fsm.SignOfLifeInterval
	// maxUnheard is how long an error may go without reaching a webhook before the heartbeat stops.
	maxUnheard = 10 * time.Minute
)

var (
	errUnheard    = errors.New("it is held back, because an error has reached no webhook for ten minutes")
	errNotLooking = errors.New("it is held back, because the leader has not looked for problems for ten minutes")
)

// heartbeat calls a URL regularly while the cluster is able to report errors: the leader can write, it looks for
// problems, and its urgent messages arrive. It is safe for concurrent use.
type heartbeat struct {
	leader   *Leader
	settings *api.Heartbeat // if nil, run calls no URL, but still commits fsm.RecordSignOfLife
	changed  signal.Broadcast

	mu      sync.Mutex
	checked time.Time // when update was last called, or zero; guarded by mu, like the rest
	unheard bool
	planned bool
	failure error
}

func heartbeatEndpoint(h *api.Heartbeat) endpoint {
	return endpoint{url: string(h.URL), roots: h.CA.Pool()}
}

// update records the result of a look at the problems.
func (h *heartbeat) update(unheard, plannedOutage bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.checked.IsZero() || h.planned != plannedOutage {
		h.changed.Notify()
	}
	h.checked = h.leader.Now()
	h.unheard = unheard
	h.planned = plannedOutage
}

// run returns nil when ctx is done. A call that has failed is repeated after the next write.
func (h *heartbeat) run(ctx context.Context) error {
	var due time.Time
	for ctx.Err() == nil {
		changed, start := h.changed.Wait(), time.Now()
		h.mu.Lock()
		checked, unheard, planned := h.checked, h.unheard, h.planned
		h.mu.Unlock()
		err := h.leader.Apply(&fsm.RecordSignOfLife{Term: h.leader.Term, Planned: planned})
		callDue := !checked.IsZero() && !start.Before(due)
		if h.settings != nil && callDue {
			if err == nil {
				err = h.call(ctx, checked, unheard)
			}
			if err == nil {
				due = start.Add(heartbeatInterval)
			}
			h.mu.Lock()
			h.failure = err
			h.mu.Unlock()
		}
		signal.Wait(ctx, changed, start.Add(fsm.SignOfLifeInterval))
	}
	return nil
}

func (h *heartbeat) call(ctx context.Context, checked time.Time, unheard bool) error {
	switch {
	case unheard:
		return errUnheard
	case h.leader.Now().Sub(checked) >= maxUnheard:
		return errNotLooking
	}
	return heartbeatEndpoint(h.settings).get(ctx, h.leader.Dial)
}

// problem returns why the latest heartbeat did not arrive, or nil.
func (h *heartbeat) problem() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.failure
}

// hasUnheardError reports whether an error has reached no webhook for maxUnheard: its message is stuck, or no webhook
// would get one. It only reads the state, so an election doesn't start that time over.
func hasUnheardError(s *fsm.Snapshot, open []api.Problem, now time.Time) bool {
	var working, stuck []Webhook
	for _, w := range s.Settings().Webhooks {
		waiting := backlog(s, w.Name)
		isLate := func(n *model.Notification) bool {
			// Behind a full backlog, errors aren't even queued.
			mayDelayError := n.Message.Urgent || len(waiting) >= maxBacklog
			return mayDelayError && now.Sub(time.Unix(0, n.At)) >= maxUnheard
		}
		if slices.ContainsFunc(waiting, isLate) {
			stuck = append(stuck, Webhook(w))
		} else if w.Selects(api.NotifyProblem) {
			working = append(working, Webhook(w))
		}
	}
	// "" stands for the whole cluster, which only a webhook without namespaces covers.
	isUncovered := func(namespace string) bool {
		return !slices.ContainsFunc(working, func(w Webhook) bool { return w.covers(namespace) })
	}
	if !isUncovered("") {
		return false
	}
	hasNoStandIn := func(w Webhook) bool {
		return len(w.Namespaces) == 0 || slices.ContainsFunc(w.Namespaces, isUncovered)
	}
	if slices.ContainsFunc(stuck, hasNoStandIn) {
		return true
	}
	return slices.ContainsFunc(open, func(p api.Problem) bool {
		isOld := p.Severity == api.SeverityError && !p.Planned && now.Sub(p.Since) >= maxUnheard
		return isOld && isUncovered(p.Namespace())
	})
}
