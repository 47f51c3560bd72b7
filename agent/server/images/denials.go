package images

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"cube/agent/server/core/loop"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/lib/backoff"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/scheduler"
)

const (
	// maxCheckedTasks and maxCheckedNodes limit the checks in a large cluster to the newest tasks, and for each of them
	// to the newest nodes. Those with a denial come first, so that their problem only ends when it is fixed.
	maxCheckedTasks = 256
	maxCheckedNodes = 32
	// Registries limit requests. The whole cluster makes checkBurst at once, and then one in each checkInterval.
	checkBurst    = 32
	checkInterval = 2 * time.Second
	// deniedRecheck is how soon a login is noticed. A denied request doesn't count as a pull.
	deniedRecheck = time.Minute
	// These are the delays after a node or a registry has not answered.
	firstCheckRetry, lastCheckRetry = 15 * time.Second, time.Hour
	// checkPause lets one pass cover a burst of changes.
	checkPause = 2 * time.Second
	// checkRest is the time between two passes as a multiple of their cost. It limits the loop to 1% of a core.
	checkRest = 100
)

// denials finds the nodes that a registry would deny an image, before they need it. A node is asked once when the image
// or the node is new, and again after one of the job's pulls was denied. Only a denial is checked regularly.
type denials struct {
	loop.State
	service  *Service
	problems atomic.Pointer[[]api.Problem] // never nil, and never modified in place
	changed  signal.Broadcast              // notified after a pass outside the loop

	busy           chan struct{} // held during a pass; guards the fields below
	limiter        *rate.Limiter
	checks         map[accessKey]*accessCheck
	lastEvaluation api.ID
}

// accessKey has what decides whether a pull is allowed. Registries grant access to whole repositories.
type accessKey struct {
	node, driver, repository string
	namespace                api.Root
	noHost                   bool
}

// accessCheck is what is known about an accessKey.
type accessCheck struct {
	accessKey
	image    string   // the newest one in the repository
	jobs     []string // those that use the repository; the first has the image
	denied   bool
	due      time.Time // zero if there is nothing to ask
	answered time.Time
	failures int // requests in a row without an answer
}

func (s *Service) leadDenials(l *replica.Leadership) {
	d := &denials{State: s.replica.LoopState("images"), service: s, busy: make(chan struct{}, 1),
		limiter: rate.NewLimiter(rate.Every(checkInterval), checkBurst)}
	d.problems.Store(&[]api.Problem{})
	s.denials.Set(l, d)
	l.Go(func(ctx context.Context) error {
		return loop.Run(ctx, time.Now, func(time.Time) (loop.Wakeup, error) {
			wake := loop.Wakeup{Changes: [4]<-chan struct{}{d.Watch(fsm.TableJobs), d.Watch(fsm.TableNodes),
				d.Watch(fsm.TableEvaluations), d.changed.Wait()}}
			var cost time.Duration
			wake.At, cost = d.pass(ctx, false)
			wake.Pause = max(checkPause, checkRest*cost)
			return wake, nil
		})
	})
}

// RecheckDenials brings the problems about denied images up to date, as far as that is possible within a few seconds.
// It does nothing on a follower.
func (s *Service) RecheckDenials(ctx context.Context) {
	l := s.replica.Leadership()
	if l == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, model.RegistryTimeout)
	defer cancel()
	d := s.denials.Get(l)
	d.pass(ctx, true)
	d.changed.Notify()
}

// addDenials adds one problem for each login that is missing.
func (s *Service) addDenials(ctx context.Context, list []api.Problem) []api.Problem {
	l := s.replica.Leadership()
	if l == nil {
		return list
	}
	for _, p := range *s.denials.Get(l).problems.Load() {
		if api.PermissionsFrom(ctx).Sees(p.Job) {
			list = append(list, p)
		}
	}
	return list
}

// pass asks what is due, or also about all denials if recheck is set. It returns when the next check is due, and how
// long it took to choose the checks.
func (d *denials) pass(ctx context.Context, recheck bool) (next time.Time, cost time.Duration) {
	select {
	case d.busy <- struct{}{}:
		defer func() { <-d.busy }()
	case <-ctx.Done():
		return next, 0
	}
	snapshot, now := d.Machine.Snapshot(), time.Now()
	d.choose(snapshot, now)
	d.noteDeniedPulls(snapshot)
	cost = time.Since(now)

	// What has never been answered goes first, so that many denials can't keep a new image from being checked.
	checks := slices.SortedFunc(maps.Values(d.checks), func(a, b *accessCheck) int {
		return cmp.Or(a.answered.Compare(b.answered), a.due.Compare(b.due), cmp.Compare(a.repository, b.repository))
	})
	var all sync.WaitGroup
	for _, c := range checks {
		due := !c.due.IsZero() && !c.due.After(now)
		wanted := due || (recheck && c.denied)
		if wanted && d.limiter.Allow() {
			all.Go(func() { d.ask(ctx, c) })
		}
	}
	all.Wait()
	d.publish(snapshot)
	for _, c := range checks {
		if !c.due.IsZero() {
			next = api.Earliest(next, c.due)
		}
	}
	return next, cost
}

// taskImages is a task, and those of its images that may need a login.
type taskImages struct {
	job    *api.Job
	task   *api.Task
	images []string
}

// choose replaces the checks with those that the current jobs and nodes need. It keeps the answers.
func (d *denials) choose(s *fsm.Snapshot, now time.Time) {
	jobSuspects, nodeSuspects := d.suspects(s)
	known := d.checks
	d.checks = nil
	tasks := tasksToCheck(s, jobSuspects)
	if len(tasks) == 0 {
		return
	}
	d.checks = map[accessKey]*accessCheck{}
	candidates, nodes := scheduler.NewCandidates(s), newestNodes(s, nodeSuspects)
	for _, t := range tasks {
		chosen := firstNodes(nodes, candidates.Of(t.job, t.task))
		for _, image := range t.images {
			key := accessKey{driver: t.task.Driver, repository: api.ImageRepository(image),
				namespace: t.job.RootNamespace(), noHost: t.job.NoHost}
			for _, n := range chosen {
				key.node = n.ID
				c := d.checks[key]
				if c == nil {
					c = renewed(known[key], key, image, now)
					d.checks[key] = c
				}
				c.jobs = append(c.jobs, t.job.Name)
			}
		}
	}
}

// renewed returns a check without jobs. It is due if the image is new. old may be nil.
func renewed(old *accessCheck, key accessKey, image string, now time.Time) *accessCheck {
	if old == nil || old.image != image {
		return &accessCheck{accessKey: key, image: image, due: now, denied: old != nil && old.denied}
	}
	old.jobs = nil
	return old
}

// suspects returns the names of the jobs and the IDs of the nodes that have a denial. The nodes include those
// that an earlier leader has found.
func (d *denials) suspects(s *fsm.Snapshot) (jobs, nodes map[string]bool) {
	jobs, nodes = map[string]bool{}, map[string]bool{}
	for _, p := range *d.problems.Load() {
		jobs[p.Job] = true
		nodes[p.NodeID] = true
	}
	for _, r := range s.ProblemRecords() {
		if r.Kind == api.KindImageDenied {
			nodes[r.NodeID] = true
		}
	}
	return jobs, nodes
}

// suspectsFirst is the order of two jobs or nodes.
func suspectsFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// tasksToCheck returns the tasks that will need their images again, newest first.
func tasksToCheck(s *fsm.Snapshot, suspects map[string]bool) (tasks []taskImages) {
	var jobs []*api.Job
	for j := range s.Jobs() {
		runsOnce := j.Type.Completes() && !j.Launches()
		temporary := runsOnce || j.IsPreview()
		if !j.Stopped && (!temporary || len(awaitingLogin(s, j.Name)) > 0) {
			jobs = append(jobs, j)
		}
	}
	slices.SortStableFunc(jobs, func(a, b *api.Job) int {
		return cmp.Or(suspectsFirst(suspects[a.Name], suspects[b.Name]), b.SubmittedAt.Compare(a.SubmittedAt))
	})
	for _, j := range jobs {
		stuck := len(awaitingLogin(s, j.Name)) > 0
		for _, t := range j.Tasks {
			if images := imagesToCheck(t, stuck); len(images) > 0 {
				tasks = append(tasks, taskImages{j, t, images})
			}
			if len(tasks) == maxCheckedTasks {
				return tasks
			}
		}
	}
	return tasks
}

// imagesToCheck returns the task's images that may need a login. One without a digest may never have been in a
// registry. It is only checked while an instance is stuck, to find a node for that instance.
func imagesToCheck(t *api.Task, stuck bool) (images []string) {
	for _, image := range t.ImageNames() {
		if !stuck && !hasDigest(*image) {
			continue
		}
		tag, pin := api.SplitPin(*image)
		inRegistry := tag != "" && !api.IsLocalPin(pin)
		official := strings.HasPrefix(tag, "docker.io/library/") // These are public.
		if inRegistry && !official {
			images = append(images, *image)
		}
	}
	return images
}

func hasDigest(image string) bool { return strings.Contains(image, "@sha256:") }

// awaitingLogin returns the job's instances that the scheduler could not move. Those keep its evaluation blocked.
func awaitingLogin(s *fsm.Snapshot, job string) (rows []model.AllocationRow) {
	if e := s.Open(job); e == nil || e.Status != api.EvalBlocked {
		return nil
	}
	for row := range s.JobRows(job) {
		if row.AwaitsLogin() {
			rows = append(rows, row)
		}
	}
	return rows
}

func newestNodes(s *fsm.Snapshot, suspects map[string]bool) (nodes []*api.Node) {
	for n := range s.Nodes() {
		nodes = append(nodes, n)
	}
	slices.SortStableFunc(nodes, func(a, b *api.Node) int {
		return cmp.Or(suspectsFirst(suspects[a.ID], suspects[b.ID]), cmp.Compare(b.CreateIndex, a.CreateIndex))
	})
	return nodes
}

func firstNodes(nodes []*api.Node, isCandidate func(id string) bool) (chosen []*api.Node) {
	for _, n := range nodes {
		if len(chosen) == maxCheckedNodes {
			break
		}
		if isCandidate(n.ID) {
			chosen = append(chosen, n)
		}
	}
	return chosen
}

// noteDeniedPulls repeats the checks of the jobs that were denied a pull since the last pass. A login may have expired.
func (d *denials) noteDeniedPulls(s *fsm.Snapshot) {
	seen, jobs := d.lastEvaluation, map[string]bool{}
	for e := range s.Evaluations() { // newest first
		d.lastEvaluation = max(d.lastEvaluation, e.ID)
		if e.ID <= seen || seen == 0 { // The first pass checks everything anyway.
			break
		}
		if j := s.Job(e.Job); j != nil && e.Cause == api.CauseDenied {
			jobs[j.Name] = true
			jobs[j.Parent] = true
		}
	}
	for _, c := range d.checks {
		if c.due.IsZero() && slices.ContainsFunc(c.jobs, func(job string) bool { return jobs[job] }) {
			c.due = c.answered.Add(deniedRecheck)
		}
	}
}

// ask has the node ask the registry, with the login that a pull would use. Without an answer, a denial stays.
func (d *denials) ask(ctx context.Context, c *accessCheck) {
	// A node that has the image needs no pull, unless it must check that the job may use the image.
	needsRegistry := c.noHost || c.namespace != api.DefaultNamespace
	answer, err := d.service.ask(ctx, c.node, model.TagQuery{JobImage: model.JobImage{Image: c.image, Job: c.jobs[0]},
		Driver: c.driver, NoHost: c.noHost, Access: true, Pinned: needsRegistry, Local: true})
	final := []api.Code{api.CodeNotFound, api.CodeNotSupported, api.CodeInvalid}
	if err != nil && !slices.Contains(final, api.CodeOf(err)) {
		longest := lastCheckRetry
		if c.denied {
			longest = deniedRecheck
		}
		c.due = time.Now().Add(backoff.Delay(firstCheckRetry, longest, c.failures))
		c.failures++
		return
	}
	wasDenied := c.denied
	c.denied = err == nil && answer.Denied
	c.answered = time.Now()
	c.failures = 0
	c.due = time.Time{}
	if c.denied {
		c.due = c.answered.Add(deniedRecheck)
	} else if wasDenied && err == nil {
		d.retryStuckInstances(c)
	}
}

// retryStuckInstances replaces the instances that have left a node before it got its login, and are stuck on another.
func (d *denials) retryStuckInstances(c *accessCheck) {
	s := d.Machine.Snapshot()
	for _, job := range slices.Compact(slices.Clone(c.jobs)) {
		for _, row := range awaitingLogin(s, job) {
			mayBePulling := row.Phase != api.PhasePending
			if row.Node == c.node || mayBePulling {
				continue
			}
			if !slices.Contains(s.RescheduleHistory(row.ID).DeniedNodes, c.node) {
				continue
			}
			if err := d.Apply(&fsm.StopAllocation{ID: row.ID}); err != nil {
				d.Logger.Debug("failed to replace an instance that awaits a login", "job", job, "error", err)
			}
		}
	}
}

// publish turns the denials into problems.
func (d *denials) publish(s *fsm.Snapshot) {
	var problems []api.Problem
	for _, c := range d.checks {
		if !c.denied || !hasDigest(c.image) { // Without a digest, the name may be wrong. The instance reports that.
			continue
		}
		n := s.Node(c.node)
		mayLogIn := n.Access.AllowsLogin(string(c.namespace), c.image)
		problems = append(problems, wording.ImageDeniedProblem(n, c.jobs[0], c.image, mayLogIn))
	}
	slices.SortFunc(problems, func(a, b api.Problem) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID), cmp.Compare(a.Reason, b.Reason))
	})
	problems = slices.CompactFunc(problems, func(a, b api.Problem) bool { return a.ID == b.ID })
	d.problems.Store(&problems)
}
