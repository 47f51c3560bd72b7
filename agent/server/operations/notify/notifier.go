package notify

import (
	"context"
	"sync"

	"golang.org/x/sync/errgroup"

	"cube/agent/server/core/loop"
	"cube/api"
	"cube/api/brief"
)

// Leader holds the dependencies that the server provides to a Notifier.
type Leader struct {
	loop.State
	Name string // the server's name
	Term uint64 // the Raft term
	Dial DialFunc
}

// Notifier delivers notifications to the webhooks of one version of the settings. A webhook that keeps its name also
// keeps its undelivered messages and its rate limit. The methods are safe for concurrent use.
type Notifier struct {
	leader     Leader
	receivers  []*receiver
	announcers []*announcer // only used by Announce
	heartbeat  *heartbeat
}

// New returns a notifier for the decrypted settings of the state.
func New(l Leader, settings *api.Settings) *Notifier {
	n := &Notifier{leader: l}
	n.heartbeat = &heartbeat{leader: &n.leader, settings: settings.Heartbeat}
	for _, w := range settings.Webhooks {
		n.receivers = append(n.receivers, Webhook(w).receiver(&n.leader))
		if w.Selects(api.NotifyProblem) {
			n.announcers = append(n.announcers, newAnnouncer(Webhook(w)))
		}
	}
	return n
}

// Problems is the cluster's list of problems at one moment.
type Problems struct {
	// For returns the list as a reader with the given permissions sees it. The result must not be modified.
	For func(*api.Permissions) []api.Problem
	// Lasts reports whether a problem is in the list, or has not been away for long enough to count as ended.
	Lasts func(id string) bool
	// PlannedOutage is as fsm.RecordSignOfLife.Planned.
	PlannedOutage bool
}

// Announce queues the messages that bring each webhook up to date with the problems. Calls must not overlap.
func (n *Notifier) Announce(p Problems) error {
	for _, a := range n.announcers {
		list := p.For(a.webhook.permissions())
		if change := a.next(n.leader.Machine.Snapshot(), list, p.Lasts, n.leader.Now()); change != nil {
			if err := n.leader.Apply(change); err != nil {
				return err
			}
		}
	}
	all := p.For(&api.Permissions{Owner: true})
	unheard := hasUnheardError(n.leader.Machine.Snapshot(), all, n.leader.Now())
	n.heartbeat.update(look{at: n.leader.Now(), unheard: unheard, planned: p.PlannedOutage})
	return nil
}

// Run delivers notifications until ctx is done or a Raft write fails. A failing receiver never causes an error. Call
// Run only once.
func (n *Notifier) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, r := range n.receivers {
		g.Go(func() error { return r.run(ctx) })
	}
	if len(n.receivers) > 0 || n.heartbeat.settings != nil {
		g.Go(func() error { return n.heartbeat.run(ctx) })
	}
	return g.Wait()
}

// Problems returns a problem for each receiver whose latest delivery failed, and for a heartbeat that did.
func (n *Notifier) Problems() (problems []api.Problem) {
	for _, r := range n.receivers {
		if p := r.problem.Load(); p != nil {
			problems = append(problems, *p)
		}
	}
	if p := n.heartbeat.problem.Load(); p != nil {
		problems = append(problems, *p)
	}
	return problems
}

// SendTest implements api.Notifier.SendTestNotification. Test messages don't count toward the rate limit.
func (n *Notifier) SendTest(ctx context.Context, name string) ([]api.NotifyTestResult, error) {
	var names []string
	var selected []*receiver
	for _, r := range n.receivers {
		names = append(names, r.webhook.Name)
		if name == "" || name == r.webhook.Name {
			selected = append(selected, r)
		}
	}
	switch {
	case len(names) == 0:
		return nil, api.Errorf(api.CodeInvalid,
			"the cluster has no webhook: add a notify block to its settings with 'cube settings apply'")
	case len(selected) == 0:
		return nil, api.Errorf(api.CodeNotFound, "notify block %.40q not found (available: %s)", name,
			brief.List(names, 10))
	}
	results := make([]api.NotifyTestResult, len(selected))
	var all sync.WaitGroup
	for i, r := range selected {
		results[i].Name = r.webhook.Name
		all.Go(func() {
			m := testMessage(n.leader.Machine.Snapshot(), r.webhook.Name, n.leader.Name, n.leader.Now())
			err := r.endpoint.post(ctx, n.leader.Dial, m)
			r.record(ctx, err)
			if err != nil {
				results[i].Error = err.Error()
				return
			}
			r.recovered.Notify()
		})
	}
	all.Wait()
	return results, nil
}
