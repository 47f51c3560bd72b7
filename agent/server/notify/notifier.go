package notify

import (
	"context"
	"sync"

	"golang.org/x/sync/errgroup"

	"cube/agent/server/loop"
	"cube/api"
	"cube/api/brief"
	"cube/api/wording"
)

// Leader holds the dependencies that the server provides to a Notifier.
type Leader struct {
	loop.State
	Name string // the server's name
	Dial DialFunc
}

// Notifier delivers notifications to the webhooks of one version of the settings. A webhook that keeps its name also
// keeps its undelivered messages and its rate limit. The methods are safe for concurrent use.
type Notifier struct {
	leader    Leader
	receivers []*receiver
}

// New returns a notifier for webhooks that the state has cursors for.
func New(l Leader, webhooks []api.Webhook) *Notifier {
	n := &Notifier{leader: l}
	for _, w := range webhooks {
		n.receivers = append(n.receivers, Webhook(w).receiver(&n.leader))
	}
	return n
}

// Run delivers notifications until ctx is done or a Raft write fails. A failing receiver never causes an error. Call
// Run only once.
func (n *Notifier) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, r := range n.receivers {
		g.Go(func() error { return r.run(ctx) })
	}
	return g.Wait()
}

// Problems returns a problem for each receiver whose latest delivery failed.
func (n *Notifier) Problems() (problems []api.Problem) {
	for _, r := range n.receivers {
		if err := r.problem(); err != nil {
			problems = append(problems, wording.WebhookProblem(n.leader.Name, r.webhook.Name, err.Error()))
		}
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
			if err := r.send(ctx, m); err != nil {
				results[i].Error = err.Error()
				return
			}
			r.recovered.Notify()
		})
	}
	all.Wait()
	return results, nil
}
