package scheduling

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"golang.org/x/time/rate"

	"cube/api"
	"cube/fsm"
	"cube/internal/lib/share"
	"cube/internal/lib/signal"
)

const (
	// maxLag is how long a job may take to reach its nodes before it counts as a backlog.
	maxLag = time.Second
	// backlogBurst is how many requests a caller can add to its backlog. It is large, because one burst
	// costs the cluster less than the same requests spread out.
	backlogBurst = 1000
	// backlogRate is how many it can add each second after that, so that a stuck job never locks it out.
	backlogRate = 5

	admissionWait = 2 * time.Second
	admissionPoll = 100 * time.Millisecond // The state of a busy cluster changes too often to wait for changes.
	maxHeld       = maxParses / 2          // Held requests continue together, and must fit into the parser's queue.
	maxCallers    = 1024
)

// admission holds back callers who add work faster than the cluster does it. It is safe for concurrent use.
type admission struct {
	snapshot func() *fsm.Snapshot
	held     share.Pool // waiting requests, by caller

	mu      sync.Mutex
	callers *simplelru.LRU[string, *backlog]
}

// backlog tracks the work that one caller has added.
type backlog struct {
	recent    []submission // the last one that is older than maxLag, and all later ones
	allowance *rate.Limiter
}

type submission struct {
	job string
	at  time.Time
}

func newAdmission(snapshot func() *fsm.Snapshot) *admission {
	callers, _ := simplelru.NewLRU[string, *backlog](maxCallers, nil) // The size is positive.
	return &admission{snapshot: snapshot, callers: callers}
}

// AddWork calls write, which creates evaluations. If the caller's earlier work is piling up, AddWork waits briefly
// first, and may return CodeBusy instead. Requests that stop or repair something must not go through it.
func (s *Service) AddWork(ctx context.Context, w api.WriteMeta,
	write func() (*api.Registered, error)) (*api.Registered, error) {
	who := w.Who
	if c, _ := api.CallerFrom(ctx); c.Task {
		who = c.Subject
	}
	if err := s.admission.wait(ctx, who); err != nil {
		return nil, err
	}
	began := time.Now()
	out, err := write()
	if err != nil {
		return nil, err
	}
	for _, j := range out.Jobs {
		if j.Evaluation != "" {
			s.admission.record(who, submission{j.Name, began})
		}
	}
	return out, nil
}

func (a *admission) wait(ctx context.Context, who string) error {
	if a.take(who) {
		return nil
	}
	if a.held.Take(who, 1, share.Soft(maxHeld)) {
		defer a.held.Release(who, 1)
		deadline := time.Now().Add(admissionWait)
		for time.Now().Before(deadline) {
			if !signal.Pause(ctx, admissionPoll) {
				return ctx.Err()
			}
			if a.take(who) {
				return nil
			}
		}
	}
	return api.Errorf(api.CodeBusy,
		"the cluster is still starting your earlier jobs: nothing was changed, try again in a few seconds")
}

// take admits one request, or returns false. Only a caller with a backlog spends its allowance.
func (a *admission) take(who string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	b, ok := a.callers.Get(who)
	if !ok {
		return true
	}
	for len(b.recent) > 1 && time.Since(b.recent[1].at) >= maxLag {
		b.recent = b.recent[1:]
	}
	sample := b.recent[0]
	hasBacklog := time.Since(sample.at) >= maxLag && inTransit(a.snapshot(), sample.job)
	return !hasBacklog || b.allowance.Allow()
}

func (a *admission) record(who string, s submission) {
	a.mu.Lock()
	defer a.mu.Unlock()
	b, ok := a.callers.Get(who)
	if !ok {
		b = &backlog{allowance: rate.NewLimiter(backlogRate, backlogBurst)}
		a.callers.Add(who, b)
	}
	b.recent = append(b.recent, s)
}

// inTransit reports whether a job waits for the scheduler, or for a node's first report. Waiting for capacity, an
// image, a health check or a restart doesn't count.
func inTransit(snapshot *fsm.Snapshot, job string) bool {
	if e := snapshot.Open(job); e != nil && e.Status == api.EvalPending {
		return true
	}
	if snapshot.Summary(job).Counts.Pending == 0 {
		return false
	}
	for row := range snapshot.JobRows(job) {
		if row.Wanted() && row.Seq == 0 {
			return true
		}
	}
	return false
}
