package scheduler

import (
	"slices"

	"cube/api"
	"cube/internal/model"
)

// nodeOfRemainingInstances returns the node that runs all remaining instances of a service. It returns -1 if no
// instance remains, or if they run on several nodes. Instances that are stopping or being drained don't count. The next
// instance avoids this node if it can. The task's counts must be up to date.
func (r *request) nodeOfRemainingInstances() int32 {
	sole := int32(-1)
	if r.job.Type != api.JobService || r.task.Count < 2 {
		return sole
	}
	for _, node := range r.view.counts.touched {
		if r.view.counts.task[node] <= 0 || r.view.nodes[node].Evicts(r.job.Type) {
			continue
		}
		if sole >= 0 {
			return -1
		}
		sole = node
	}
	return sole
}

// confinedTo returns the result of nodeOfRemainingInstances if another instance fits there and nowhere else. Otherwise,
// it returns -1.
func (r *request) confinedTo() int {
	sole := int(r.nodeOfRemainingInstances())
	if sole < 0 {
		return -1
	}
	fitsThere := r.feasible.has(sole) && r.fits(sole)
	if !fitsThere || r.otherNode(sole) >= 0 {
		return -1
	}
	return sole
}

// freesOtherNode reports whether stopping an instance makes room for one on a node other than the given one.
func (r *request) freesOtherNode(old *model.AllocationRow, except int) bool {
	return old.NodeOrdinal != except && r.fitsAfterStop(old)
}

// freesOtherNodeSoon reports whether the update is about to stop an instance, and so makes room on a node other than
// the given one.
func (r *request) freesOtherNodeSoon(slots []slot, except int) bool {
	return slices.ContainsFunc(slots, func(s slot) bool {
		if s.isUpdating() {
			return r.freesOtherNode(s.last, except)
		}
		secondInstanceStops := s.next == slotStopping && s.beside != nil
		return secondInstanceStops && r.freesOtherNode(s.beside, except)
	})
}

// otherNode returns a node other than the given one that has room for an instance, or -1.
func (r *request) otherNode(except int) int {
	for node := range r.feasibleNodes() {
		if node != except && r.fits(node) {
			return node
		}
	}
	return -1
}

// Crowding is a task whose instances all run on one node, although another one could take some.
type Crowding struct {
	Job, Task   string
	Instances   int
	Node, Other string // names
}

// Crowded returns the tasks whose instances all run on one node, although another node has room for one. This happens
// if no other node had room when the instances were placed. The result is in the order of the jobs.
//
// It skips previews, jobs that are being deployed, jobs that run together, and tasks with bound volumes.
func Crowded(s Cluster, o Options) (found []Crowding) {
	var v *view
	for job := range s.Jobs() {
		if job.Type != api.JobService || job.Stopped || job.Together {
			continue
		}
		if d := s.Deployment(job.Name); d != nil && d.Status.Active() {
			continue
		}
		// The view below counts the room of previews as free, but a job of the lowest priority can't preempt them.
		if job.Priority == api.MinPriority && len(s.Previews()) > 0 {
			continue
		}
		for _, t := range job.Tasks {
			node := nodeOfAllInstances(s, job, t)
			if node < 0 {
				continue
			}
			if v == nil {
				v = viewWithoutPreviews(s, o)
			}
			r := newRequest(v, job, t)
			r.count(slices.Collect(s.JobRows(job.Name)), nil)
			lastSlot := uint32(t.Count - 1)
			other := r.forSlot(lastSlot).otherNode(node)
			if other < 0 || v.nodes[node].Evicts(job.Type) {
				continue
			}
			found = append(found, Crowding{
				Job:       job.Name,
				Task:      t.Name,
				Instances: t.Count,
				Node:      v.nodes[node].Name,
				Other:     v.nodes[other].Name,
			})
		}
	}
	return found
}

// viewWithoutPreviews counts the room of previews as free, because other jobs preempt them.
func viewWithoutPreviews(s Cluster, o Options) *view {
	v := newView(s, o)
	for job := range s.Jobs() {
		if !job.IsPreview() {
			continue
		}
		for row := range s.JobRows(job.Name) {
			if node := row.NodeOrdinal; row.Live() && node >= 0 {
				v.free[node] = v.free[node].Add(row.Held)
			}
		}
	}
	return v
}

// nodeOfAllInstances returns the node that runs all instances of a task. It returns -1 unless the task has several
// instances, and all are placed and have the current version. It also returns -1 for a task with bound volumes.
func nodeOfAllInstances(s State, job *api.Job, t *api.Task) int {
	if t.Count < 2 || len(job.BoundVolumes(t)) > 0 {
		return -1
	}
	node, instances := -1, 0
	for row := range s.JobRows(job.Name) {
		if row.Task != t.Name || !row.Wanted() {
			continue
		}
		onAnotherNode := instances > 0 && row.NodeOrdinal != node
		if row.Version != job.Version || onAnotherNode {
			return -1
		}
		node = row.NodeOrdinal
		instances++
	}
	if instances != t.Count {
		return -1
	}
	return node
}
