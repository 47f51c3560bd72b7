package certificates

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/agent/server/core/loop"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/protocol/seal"
)

const (
	// Limits on concurrent attempts. The per-namespace limit keeps one namespace's slow hosts from blocking other
	// namespaces.
	maxAttempts, maxAttemptsPerNamespace = 12, 4
	// passInterval is the delay used to coalesce a burst of changes into one pass.
	passInterval = 100 * time.Millisecond
)

// ACMELoop is the leader's loop for automatic certificates. It starts an attempt for each host that is due, and deletes
// the certificates that are no longer needed.
type ACMELoop struct {
	loop.State
	Authority  Authority
	ClusterKey func() (*seal.Key, error)
	// AwaitEdges returns once the edges have received all challenges in the state, or after a timeout.
	AwaitEdges func(context.Context)
	Dial       Dial // optional

	transport *http.Transport
	accountMu sync.Mutex          // held while reading, changing and writing back the account
	running   map[string]api.Root // maps host to namespace; only used by the loop's own goroutine
	finished  chan string         // hosts
}

// Run runs the loop until ctx is canceled or a write fails. It waits for the attempts that it has started.
func (l *ACMELoop) Run(ctx context.Context) error {
	l.transport = newTransport(l.Authority.Roots.Pool())
	l.transport.DialContext = l.Dial
	defer l.transport.CloseIdleConnections()
	l.running = map[string]api.Root{}
	l.finished = make(chan string, maxAttempts)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		for signal.Pause(ctx, passInterval) {
			routes := l.Machine.Watch(fsm.WatchKey{Table: fsm.TableRoutes})
			certificates := l.Machine.Watch(fsm.WatchKey{Table: fsm.TableCertificates})
			allowedHosts := l.Machine.Watch(fsm.WatchKey{Table: fsm.TableQuotas})
			next, err := l.pass(ctx, g)
			if err != nil {
				return err
			}
			select {
			case host := <-l.finished:
				delete(l.running, host)
			case <-routes:
			case <-allowedHosts:
			case <-certificates:
			case <-time.After(next.Sub(l.Now())):
			case <-ctx.Done():
			}
		}
		return nil
	})
	return g.Wait()
}

func (l *ACMELoop) pass(ctx context.Context, g *errgroup.Group) (next time.Time, err error) {
	clusterKey, err := l.ClusterKey()
	if err != nil {
		return next, err
	}
	snapshot, now := l.Machine.Snapshot(), l.Now()
	hosts := l.Authority.automaticHosts(snapshot)
	if err := l.collect(snapshot, hosts, now); err != nil {
		return next, err
	}
	due, next := l.due(snapshot, clusterKey, hosts, now)
	if len(due) > 0 && len(allowedEdges(snapshot)) == 0 {
		due = nil
		next = now.Add(2 * time.Second) // polling is cheaper than watching every node in a large cluster
	}
	cleanups, nextCleanup := l.dueCleanups(snapshot, hosts, now)
	busy := map[api.Root]int{}
	for _, namespace := range l.running {
		busy[namespace]++
	}
	for _, a := range append(due, cleanups...) {
		if _, running := l.running[a.row.Host]; running {
			continue
		}
		if len(l.running) == maxAttempts || busy[a.namespace()] == maxAttemptsPerNamespace {
			continue
		}
		busy[a.namespace()]++
		l.running[a.row.Host] = a.namespace()
		g.Go(func() error {
			defer func() { l.finished <- a.row.Host }()
			return a.run(ctx)
		})
	}
	return earliest(next, nextCleanup), nil
}

// due returns the attempts to start, and when to check again. Renewals and expired certificates come first, followed by
// the namespaces that have placed the fewest orders.
func (l *ACMELoop) due(snapshot *fsm.Snapshot, clusterKey *seal.Key, hosts []fsm.TLSHost,
	now time.Time) (due []*attempt, next time.Time) {
	next = now.Add(time.Hour)
	account := snapshot.ACMEAccount(l.Authority.directory())
	for _, h := range hosts {
		if _, running := l.running[h.Host]; running || l.Authority.Ineligible(snapshot, h) != "" {
			continue
		}
		row := l.Authority.load(snapshot, clusterKey, h.Host)
		if at := latest(nextAttempt(&row), account.RetryAfter); at.After(now) {
			next = earliest(next, at)
		} else {
			due = append(due, &attempt{loop: l, clusterKey: clusterKey, job: h.Job, row: row,
				dns: l.Authority.allowedProvider(snapshot, h)})
		}
	}
	rank := func(a *attempt) int {
		if isUrgent(&a.row, now) {
			return -1
		}
		return ordersBy(account.Orders, a.namespace())
	}
	slices.SortStableFunc(due, func(a, b *attempt) int {
		return cmp.Or(rank(a)-rank(b), a.row.Progress.NextAttempt.Compare(b.row.Progress.NextAttempt))
	})
	return due, next
}

func (l *ACMELoop) account() fsm.ACMEAccount {
	return l.Machine.Snapshot().ACMEAccount(l.Authority.directory())
}

// pause stops all requests to the CA until the given time.
func (l *ACMELoop) pause(until time.Time, why api.Reason) error {
	return l.changeAccount(func(a *fsm.ACMEAccount) {
		a.RetryAfter = latest(a.RetryAfter, until)
		a.Problem = why
	})
}

func (l *ACMELoop) changeAccount(change func(*fsm.ACMEAccount)) error {
	l.accountMu.Lock()
	defer l.accountMu.Unlock()
	account := l.account()
	change(&account)
	return l.Apply(&fsm.UpdateACME{Account: &account})
}
