package volumes

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/agent/server/dispatcher"
	"cube/agent/server/view"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/scheduler/whatif"
)

// imageDataTimeout limits how long a change waits for the nodes to look at their image volumes. If a node doesn't
// answer, every image volume that it has reported counts as data.
const imageDataTimeout = 10 * time.Second

// discardedData is data in an image's VOLUME that a change would lose. Its Path is empty if the node didn't answer.
type discardedData struct {
	api.ImageData
	row api.AllocationRow
}

func (d *discardedData) describe(snapshot *fsm.Snapshot) string {
	name := api.InstanceName(d.row.Job, d.row.Task, d.row.Slot)
	return wording.DiscardedData(name, snapshot.NodeName(d.row.Node), d.ImageData)
}

// RefuseDiscard returns an error if the jobs, as they would be stored, replace instances that have data in an image's
// VOLUME, unless the user has agreed to that.
func (s *Service) RefuseDiscard(ctx context.Context, snapshot *fsm.Snapshot, w api.WriteMeta, jobs ...*api.Job) error {
	if w.DiscardData {
		return nil
	}
	return discardError(snapshot, s.findDiscarded(ctx, snapshot, jobs))
}

// RefuseStop is like RefuseDiscard for a change that stops those of the rows for which stops returns true.
func (s *Service) RefuseStop(ctx context.Context, snapshot *fsm.Snapshot, w api.WriteMeta,
	rows iter.Seq[api.AllocationRow], stops func(*api.AllocationRow) bool) error {
	if w.DiscardData {
		return nil
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return err
	}
	return discardError(snapshot, s.askForImageData(ctx, snapshot, withImageVolumes(snapshot, rows, stops)))
}

func discardError(snapshot *fsm.Snapshot, lost []discardedData) error {
	if len(lost) == 0 {
		return nil
	}
	var names []string
	for _, d := range lost {
		names = append(names, api.InstanceName(d.row.Job, d.row.Task, d.row.Slot))
	}
	others := slices.Compact(names)[1:]
	return api.Errorf(api.CodeConflict, "%s%s", lost[0].describe(snapshot), wording.AlsoDiscarded(others))
}

// KeptByRestart returns the tasks that need api.Renewal.KeepData. It refuses the restart if an instance with data can't
// be stopped first and replaced on its node.
func (s *Service) KeptByRestart(ctx context.Context, name string, r api.RestartRequest,
	w api.WriteMeta) (tasks []string, err error) {
	snapshot := s.replica.Snapshot()
	j := snapshot.Job(name)
	if j == nil || w.DiscardData {
		return nil, nil
	}
	rows := withImageVolumes(snapshot, snapshot.JobRows(name), func(row *api.AllocationRow) bool {
		return j.Task(row.Task) != nil && (r.Task == "" || r.Task == row.Task) &&
			(len(r.Instances) == 0 || slices.Contains(r.Instances, int(row.Slot)))
	})
	var lost []discardedData
	for _, d := range s.askForImageData(ctx, snapshot, rows) {
		t := j.Task(d.row.Task)
		if t.Update.Order == api.OrderStartFirst || t.Update.Canary > 0 || !snapshot.Node(d.row.Node).Ready() ||
			d.Path == "" {
			lost = append(lost, d)
		} else if !slices.Contains(tasks, t.Name) {
			tasks = append(tasks, t.Name)
		}
	}
	return tasks, discardError(snapshot, lost)
}

// withImageVolumes returns the selected rows that may have data in an image's VOLUME. A batch instance's data doesn't
// count, because it ends with the run anyway.
func withImageVolumes(snapshot *fsm.Snapshot, rows iter.Seq[api.AllocationRow],
	selected func(*api.AllocationRow) bool) (out []api.AllocationRow) {
	for row := range rows {
		j, t := snapshot.Job(row.Job), view.TaskOf(snapshot, &row)
		service := j != nil && t != nil && t.Driver == "docker" && !j.Type.Completes()
		reported := j != nil && t != nil && row.ImageVolumes != api.ImageVolumesNone
		awaitsRetry := reported && row.LeftImageData() && row.Version == j.Version
		if (awaitsRetry || (service && !row.Disconnected || reported) && row.Wanted()) && selected(&row) {
			out = append(out, row)
		}
	}
	return out
}

// WarnAboutDiscard adds to the forecast what RefuseDiscard would say, once for each task and path.
func (s *Service) WarnAboutDiscard(ctx context.Context, snapshot *fsm.Snapshot, f *api.Forecast, jobs []*api.Job) {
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
func (s *Service) findDiscarded(ctx context.Context, snapshot *fsm.Snapshot, jobs []*api.Job) (lost []discardedData) {
	var replaced []api.AllocationRow
	next := map[string]*api.Job{}
	for _, j := range jobs {
		next[j.Name] = j
		replaces := func(row *api.AllocationRow) bool { return replacesContainer(snapshot, j, row) }
		replaced = append(replaced, withImageVolumes(snapshot, snapshot.JobRows(j.Name), replaces)...)
	}
	forecast := sync.OnceValue(func() *api.Forecast {
		return whatif.Plan(snapshot, jobs, s.scheduling.Options(nil))
	})
	taken := map[[4]string]bool{} // A volume can only take over the data of one of the node's instances.
	for _, d := range s.askForImageData(ctx, snapshot, replaced) {
		row := d.row
		j, n := next[row.Job], snapshot.Node(row.Node)
		t, volume := j.Task(row.Task), [4]string{row.Node, row.Job, row.Task, d.Path}
		if t == nil || taken[volume] || scalesAway(j, &row) || !t.TakesOver(d.ImageData, j.Type, n) ||
			leaves(taskForecast(forecast(), &row), n) {
			lost = append(lost, d)
		}
		taken[volume] = true
	}
	return lost
}

// leaves reports whether all of a task's new instances would run on nodes other than n.
func leaves(t *api.TaskForecast, n *api.Node) bool {
	return t != nil && len(t.Nodes) > 0 &&
		!slices.ContainsFunc(t.Nodes, func(c api.NodeCount) bool { return c.Node == n.Name })
}

// scalesAway reports whether the next version of a job has a count that leaves no slot for the instance.
func scalesAway(next *api.Job, row *api.AllocationRow) bool {
	t := next.Task(row.Task)
	return t != nil && t.Scale == nil && !next.Type.EveryNode() && int(row.Slot) >= t.Count
}

// replacesContainer reports whether the next version of a job gives a new reason to replace or remove a container.
func replacesContainer(snapshot *fsm.Snapshot, next *api.Job, row *api.AllocationRow) bool {
	current, running, t := snapshot.Job(row.Job), view.TaskOf(snapshot, row), next.Task(row.Task)
	if scalesAway(next, row) {
		return !scalesAway(current, row)
	}
	now := current.Task(row.Task)
	if t == nil {
		return now != nil
	}
	return !api.SameInstance(running, t) && (now == nil || !api.SameInstance(now, t))
}

// askForImageData asks the nodes about the given allocations. The result is ordered by allocation.
func (s *Service) askForImageData(ctx context.Context, snapshot *fsm.Snapshot,
	rows []api.AllocationRow) (all []discardedData) {
	byNode := map[string][]api.ID{}
	for i := range rows {
		byNode[rows[i].Node] = append(byNode[rows[i].Node], rows[i].ID)
	}
	ctx, cancel := context.WithTimeout(ctx, imageDataTimeout)
	defer cancel()
	var mu sync.Mutex // guards all
	var group errgroup.Group
	group.SetLimit(dispatcher.MaxConcurrentCalls)
	for node, ids := range byNode {
		group.Go(func() error {
			found := s.imageDataOn(ctx, snapshot, node, ids)
			mu.Lock()
			defer mu.Unlock()
			for _, d := range found {
				row, _ := snapshot.Row(d.Allocation)
				all = append(all, discardedData{d, row})
			}
			return nil
		})
	}
	_ = group.Wait() // nothing fails
	slices.SortFunc(all, func(a, b discardedData) int {
		return cmp.Or(cmp.Compare(a.Allocation, b.Allocation), cmp.Compare(a.Part, b.Part), cmp.Compare(a.Path, b.Path))
	})
	return all
}

// imageDataOn asks one node about its allocations. If it doesn't answer, the result has no paths.
func (s *Service) imageDataOn(ctx context.Context, snapshot *fsm.Snapshot, node string,
	ids []api.ID) (reported []api.ImageData) {
	if w, err := s.dispatcher.WorkerOf(node); err == nil {
		if found, err := w.ImageData(ctx, ids); err == nil {
			return slices.DeleteFunc(found, func(d api.ImageData) bool { return !slices.Contains(ids, d.Allocation) })
		}
	}
	for _, id := range ids {
		if row, _ := snapshot.Row(id); row.ImageVolumes != api.ImageVolumesNone {
			reported = append(reported, api.ImageData{Allocation: id})
		}
	}
	return reported
}
