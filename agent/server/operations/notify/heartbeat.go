package notify

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"cube/api"
	"cube/api/wording"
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

	latest  atomic.Pointer[look]        // nil before the first
	problem atomic.Pointer[api.Problem] // nil unless the latest heartbeat did not arrive
}

// look is the result of a look at the problems.
type look struct {
	at               time.Time
	unheard, planned bool
}

func heartbeatEndpoint(h *api.Heartbeat) endpoint {
	return endpoint{url: string(h.URL), roots: h.CA.Pool()}
}

func (h *heartbeat) update(l look) {
	previous := h.latest.Swap(&l)
	if previous == nil || previous.planned != l.planned {
		h.changed.Notify()
	}
}

// run returns nil when ctx is done. A call that has failed is repeated after the next write.
func (h *heartbeat) run(ctx context.Context) error {
	var due time.Time
	for ctx.Err() == nil {
		changed, start := h.changed.Wait(), time.Now()
		l := cmp.Or(h.latest.Load(), &look{})
		err := h.leader.Apply(&fsm.RecordSignOfLife{Term: h.leader.Term, Planned: l.planned})
		callDue := !l.at.IsZero() && !start.Before(due)
		if h.settings != nil && callDue {
			if err == nil {
				err = h.call(ctx, l)
			}
			if err == nil {
				due = start.Add(heartbeatInterval)
				h.problem.Store(nil)
			} else {
				h.problem.Store(new(wording.HeartbeatProblem(h.leader.Name, err.Error())))
			}
		}
		signal.Wait(ctx, changed, start.Add(fsm.SignOfLifeInterval))
	}
	return nil
}

func (h *heartbeat) call(ctx context.Context, l *look) error {
	switch {
	case l.unheard:
		return errUnheard
	case h.leader.Now().Sub(l.at) >= maxUnheard:
		return errNotLooking
	}
	return heartbeatEndpoint(h.settings).get(ctx, h.leader.Dial)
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
