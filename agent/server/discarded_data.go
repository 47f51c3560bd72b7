package server

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/scheduler/whatif"
)

// imageDataTimeout limits how long a change waits for the nodes to look at their image volumes. A node that doesn't
// answer can't block the change, which may be the way to get away from that node.
const imageDataTimeout = 10 * time.Second

// discardedData is data in an image's VOLUME that a change would lose.
type discardedData struct {
	api.ImageData
	row api.AllocationRow
}

func (d *discardedData) describe(snapshot *fsm.Snapshot) string {
	name := api.InstanceName(d.row.Job, d.row.Task, d.row.Slot)
	return wording.DiscardedData(name, snapshot.NodeName(d.row.Node), d.ImageData)
}

// refuseDiscard returns an error if the jobs, as they would be stored, replace instances that have data in an image's
// VOLUME, unless the user has agreed to that.
func (s *Server) refuseDiscard(ctx context.Context, snapshot *fsm.Snapshot, w api.WriteMeta, jobs ...*api.Job) error {
	if w.DiscardData {
		return nil
	}
	if lost := s.findDiscarded(ctx, snapshot, jobs); len(lost) > 0 {
		return api.Errorf(api.CodeConflict, "%s", lost[0].describe(snapshot))
	}
	return nil
}

// warnAboutDiscard adds to the forecast what refuseDiscard would say, once for each task and path.
func (s *Server) warnAboutDiscard(ctx context.Context, snapshot *fsm.Snapshot, f *api.Forecast, jobs []*api.Job) {
	seen := map[[4]string]bool{}
	for _, d := range s.findDiscarded(ctx, snapshot, jobs) {
		key := [4]string{d.row.Job, d.row.Task, d.Part, d.Path}
		if t := taskForecast(f, &d.row); t != nil && !seen[key] {
			seen[key] = true
			t.Obstacles = append(t.Obstacles, d.describe(snapshot))
		}
	}
}

func taskForecast(f *api.Forecast, row *api.AllocationRow) *api.TaskForecast {
	for _, j := range f.Jobs {
		for i := range j.Tasks {
			if j.Name == row.Job && j.Tasks[i].Task == row.Task {
				return &j.Tasks[i]
			}
		}
	}
	return nil
}

// findDiscarded returns the data that storing the jobs would lose, ordered by allocation.
func (s *Server) findDiscarded(ctx context.Context, snapshot *fsm.Snapshot, jobs []*api.Job) (lost []discardedData) {
	replaced := map[string][]api.ID{} // by node
	next := map[string]*api.Job{}
	for _, j := range jobs {
		next[j.Name] = j
		for row := range snapshot.JobRows(j.Name) {
			if row.Wanted() && !row.Disconnected && replacesContainer(snapshot, j, &row) {
				replaced[row.Node] = append(replaced[row.Node], row.ID)
			}
		}
	}
	forecast := sync.OnceValue(func() *api.Forecast {
		return whatif.Plan(snapshot, jobs, options(s.cfg.Policy, nil, s.proposer.clock.now()))
	})
	taken := map[[4]string]bool{} // A volume can only take over the data of one of the node's instances.
	for _, d := range s.askForImageData(ctx, replaced) {
		row, _ := snapshot.Row(d.Allocation)
		j, n := next[row.Job], snapshot.Node(row.Node)
		t, volume := j.Task(row.Task), [4]string{row.Node, row.Job, row.Task, d.Path}
		if t == nil || taken[volume] || !t.TakesOver(d, j.Type, n) || leaves(taskForecast(forecast(), &row), n) {
			lost = append(lost, discardedData{d, row})
		}
		taken[volume] = true
	}
	slices.SortFunc(lost, func(a, b discardedData) int {
		return cmp.Or(cmp.Compare(a.Allocation, b.Allocation), cmp.Compare(a.Part, b.Part), cmp.Compare(a.Path, b.Path))
	})
	return lost
}

// leaves reports whether all of a task's new instances would run on nodes other than n.
func leaves(t *api.TaskForecast, n *api.Node) bool {
	return t != nil && len(t.Nodes) > 0 &&
		!slices.ContainsFunc(t.Nodes, func(c api.NodeCount) bool { return c.Node == n.Name })
}

// replacesContainer reports whether the next version of a job gives a new reason to replace or remove a container. A
// restart is described by a job whose version is higher than the current one.
func replacesContainer(snapshot *fsm.Snapshot, next *api.Job, row *api.AllocationRow) bool {
	current, running, t := snapshot.Job(row.Job), taskOf(snapshot, row), next.Task(row.Task)
	if current == nil || running == nil || running.Driver != "docker" || current.Type.Completes() {
		return false
	}
	if next.Version > current.Version {
		return next.Renews(row.Task, row.Slot, current.Version)
	}
	now := current.Task(row.Task)
	if t == nil {
		return now != nil
	}
	return !api.SameInstance(running, t) && (now == nil || !api.SameInstance(now, t))
}

// askForImageData asks each node about the given allocations.
func (s *Server) askForImageData(ctx context.Context, byNode map[string][]api.ID) (all []api.ImageData) {
	ctx, cancel := context.WithTimeout(ctx, imageDataTimeout)
	defer cancel()
	var mu sync.Mutex // guards all
	var group errgroup.Group
	group.SetLimit(maxConcurrentUsage)
	for node, ids := range byNode {
		group.Go(func() error {
			w, err := s.workerOf(node)
			if err != nil {
				return err
			}
			found, err := w.ImageData(ctx, ids)
			found = slices.DeleteFunc(found, func(d api.ImageData) bool { return !slices.Contains(ids, d.Allocation) })
			mu.Lock()
			defer mu.Unlock()
			all = append(all, found...)
			return err
		})
	}
	_ = group.Wait() // see imageDataTimeout
	return all
}

// pinned returns the jobs with the secret versions that a submission would give them. It omits jobs whose secrets are
// missing, which the state machine rejects.
func pinned(snapshot *fsm.Snapshot, jobs []*api.Job) (out []*api.Job) {
	for _, j := range jobs {
		if p, err := snapshot.PinSecrets(j); err == nil {
			out = append(out, p)
		}
	}
	return out
}

// restarted returns the version that a restart would create, or nothing if the state machine will reject the request.
func restarted(j *api.Job, r api.RestartRequest) []*api.Job {
	if j == nil {
		return nil
	}
	slots, err := j.CheckRestart(r)
	if err != nil {
		return nil
	}
	next := *j
	next.Version++
	next.Restarted, _ = j.Restart(r.Task, slots, next.Version)
	return []*api.Job{&next}
}

// withLatestSecret returns the jobs that use a secret, as they would be after it is set.
func withLatestSecret(snapshot *fsm.Snapshot, name string, newValue bool) (out []*api.Job) {
	c, err := snapshot.Secret(name)
	if err != nil {
		return nil
	}
	next := c.Last
	if newValue {
		next++
	}
	for j := range snapshot.Jobs() {
		versions := j.SecretVersions()
		if _, uses := versions[name]; uses && !j.Stopped {
			versions[name] = next
			out = append(out, j.WithSecretVersions(versions))
		}
	}
	return out
}
