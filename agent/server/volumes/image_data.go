package volumes

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/agent/server/dispatcher"
	"cube/agent/server/view"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/model"
	"cube/scheduler"
	"cube/scheduler/whatif"
)

// imageDataTimeout limits how long a change waits for the nodes to look at their image volumes. If a node doesn't
// answer, every image volume that it has reported counts as data.
const imageDataTimeout = 10 * time.Second

// discardedData is data in an image's VOLUME that a change would lose. Its Path is empty if the node didn't answer.
type discardedData struct {
	model.ImageData
	row model.AllocationRow
}

// KeptByRestart returns the tasks that need api.Renewal.KeepData. It leaves out a task if an instance with data can't
// be stopped first and replaced on its node, so the guard refuses that restart.
func (s *Service) KeptByRestart(ctx context.Context, name string, r api.RestartRequest, c api.Consent) []string {
	snapshot := s.replica.Snapshot()
	j := snapshot.Job(name)
	if j == nil || c.Covers(&api.Loss{Name: name}) {
		return nil
	}
	rows := slices.DeleteFunc(slices.Collect(snapshot.JobRows(name)), func(row model.AllocationRow) bool {
		selected := j.Task(row.Task) != nil && (r.Task == "" || r.Task == row.Task) &&
			(len(r.Instances) == 0 || slices.Contains(r.Instances, int(row.Slot)))
		inUse := row.Wanted() || row.LeftImageData() || snapshot.Completed(name, row.Task, j.Version, row.Slot)
		return !selected || row.ImageVolumes == model.ImageVolumesNone || !inUse
	})
	lost := map[string]bool{} // by task
	for _, d := range s.askForImageData(ctx, snapshot, rows) {
		t := j.Task(d.row.Task)
		lost[t.Name] = lost[t.Name] || t.Update.Order == api.OrderStartFirst || t.Update.Canary > 0 ||
			!snapshot.Node(d.row.Node).Ready() || d.Path == ""
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(lost)), func(task string) bool { return lost[task] })
}

func taskForecast(f *api.Forecast, row *model.AllocationRow) *api.TaskForecast {
	for _, j := range f.Jobs {
		for i := range j.Tasks {
			if j.Name == row.Job && j.Tasks[i].Task == row.Task {
				return &j.Tasks[i]
			}
		}
	}
	return nil
}

// confirmImageData returns a loss for each path at which the guard's suspicion holds, ordered by allocation.
func (s *Service) confirmImageData(ctx context.Context, snapshot *fsm.Snapshot, r *fsm.Refusal) (lost []api.Loss) {
	var rows []model.AllocationRow
	var jobs []*api.Job
	suspected := map[api.ID]api.Loss{}
	for _, l := range r.Losses {
		row, ok := snapshot.Row(l.Allocation)
		j := r.Updates[row.ID]
		if !ok || (j != nil && staysInPlace(snapshot, j, &row)) {
			continue
		}
		suspected[row.ID] = l
		rows = append(rows, row)
		if j != nil && !slices.Contains(jobs, j) {
			jobs = append(jobs, j)
		}
	}
	forecast := sync.OnceValue(func() *api.Forecast { return whatif.Plan(snapshot, jobs, s.scheduling.Options(nil)) })
	taken := map[[4]string]bool{} // A volume can only take over the data of one of the node's instances.
	for _, d := range s.askForImageData(ctx, snapshot, rows) {
		row := d.row
		j, n, volume := r.Updates[row.ID], snapshot.Node(row.Node), [4]string{row.Node, row.Job, row.Task, d.Path}
		if j == nil || taken[volume] || !model.TakesOver(j.Task(row.Task), d.ImageData, j.Type, n) ||
			leaves(taskForecast(forecast(), &row), n) || boundElsewhere(snapshot, j, &row) {
			l := suspected[row.ID]
			l.Path, l.Part = d.Path, d.Part
			lost = append(lost, l)
		}
		taken[volume] = true
	}
	return lost
}

// staysInPlace reports whether the next version of a job keeps an instance's container.
func staysInPlace(snapshot *fsm.Snapshot, next *api.Job, row *model.AllocationRow) bool {
	running, t := view.TaskOf(snapshot, row), next.Task(row.Task)
	return running != nil && api.SameInstance(running, t) && scheduler.Allows(next, t)(snapshot.Node(row.Node))
}

// boundElsewhere reports whether an instance's replacement has to wait for a volume on another node.
func boundElsewhere(snapshot *fsm.Snapshot, next *api.Job, row *model.AllocationRow) bool {
	for _, volume := range next.BoundVolumes(next.Task(row.Task)) {
		for b := range snapshot.VolumeBindings(next.VolumeOwner(), volume) {
			if b.Slot == row.Slot && b.NodeID != row.Node {
				return true
			}
		}
	}
	return false
}

// leaves reports whether all of a task's new instances would run on nodes other than n.
func leaves(t *api.TaskForecast, n *api.Node) bool {
	return t != nil && len(t.Nodes) > 0 &&
		!slices.ContainsFunc(t.Nodes, func(c api.NodeCount) bool { return c.Node == n.Name })
}

// askForImageData asks the nodes about the given allocations. The result is ordered by allocation.
func (s *Service) askForImageData(ctx context.Context, snapshot *fsm.Snapshot,
	rows []model.AllocationRow) (all []discardedData) {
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
	ids []api.ID) (reported []model.ImageData) {
	if w, err := s.dispatcher.WorkerOf(node); err == nil {
		if found, err := w.ImageData(ctx, ids); err == nil {
			return slices.DeleteFunc(found, func(d model.ImageData) bool { return !slices.Contains(ids, d.Allocation) })
		}
	}
	for _, id := range ids {
		if row, _ := snapshot.Row(id); row.ImageVolumes != model.ImageVolumesNone {
			reported = append(reported, model.ImageData{Allocation: id})
		}
	}
	return reported
}
