package notify

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"cube/agent/server/loop"
	"cube/api"
	"cube/api/brief"
	"cube/api/wording"
	"cube/fsm"
)

// Leader holds the dependencies that the server provides to a Notifier.
type Leader struct {
	loop.State
	Name     string // the server's name
	Settings *Settings
	Dial     DialFunc
}

// Notifier delivers notifications during one term of leadership. Its methods are safe for concurrent use.
type Notifier struct {
	leader  Leader
	current atomic.Pointer[receiverSet]
}

// receiverSet holds the receivers for one version of the configuration.
type receiverSet struct {
	all      []*receiver
	outdated <-chan struct{} // closed when the configuration changes
}

// New registers the configured receivers in the state, so that all later events are queued for them. It returns an
// error if the write fails.
func New(l Leader) (*Notifier, error) {
	n := &Notifier{leader: l}
	return n, n.register()
}

func (n *Notifier) register() error {
	config, changed := n.leader.Settings.get()
	set := &receiverSet{outdated: changed}
	for _, w := range config.Webhooks {
		set.all = append(set.all, w.receiver(&n.leader))
	}
	var names []string
	for _, r := range set.all {
		names = append(names, r.name)
	}
	registered := slices.EqualFunc(n.leader.Machine.Snapshot().NotifyCursors(), names,
		func(c fsm.NotifyCursor, name string) bool { return c.Receiver == name })
	if !registered {
		if err := n.leader.Apply(&fsm.SetNotifyReceivers{Receivers: names}); err != nil {
			return err
		}
	}
	n.current.Store(set)
	return nil
}

// Run delivers notifications until ctx is done or a Raft write fails. A failing receiver never causes an error. Call
// Run only once.
func (n *Notifier) Run(ctx context.Context) error {
	for {
		if err := n.current.Load().run(ctx); err != nil || ctx.Err() != nil {
			return err
		}
		if err := n.register(); err != nil {
			return err
		}
	}
}

// run runs the receivers until the configuration changes, ctx is done or a Raft write fails.
func (s *receiverSet) run(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	g, ctx := errgroup.WithContext(ctx)
	for _, r := range s.all {
		g.Go(func() error { return r.run(ctx) })
	}
	select {
	case <-s.outdated:
		stop()
	case <-ctx.Done():
	}
	return g.Wait()
}

// Problems returns a problem for each receiver whose latest delivery failed, unless the cause was a file that has
// since been fixed.
func (n *Notifier) Problems() (problems []api.Problem) {
	for _, r := range n.current.Load().all {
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
	for _, r := range n.current.Load().all {
		names = append(names, r.webhook.Name)
		if name == "" || name == r.webhook.Name {
			selected = append(selected, r)
		}
	}
	switch {
	case len(names) == 0:
		return nil, api.Errorf(api.CodeInvalid,
			"server %s has no notify block: add one to the server block of its configuration", n.leader.Name)
	case len(selected) == 0:
		return nil, api.Errorf(api.CodeNotFound, "notify block %.40q not found on server %s (available: %s)", name,
			n.leader.Name, brief.List(names, 10))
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
