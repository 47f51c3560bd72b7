package scheduler

import (
	"cmp"
	"slices"

	"cube/api"
	"cube/internal/model"
)

// Headroom checks whether instances are guaranteed to fit, without running the scheduler. It is valid only for the
// state it was created from and is not safe for concurrent use.
type Headroom struct {
	view   *view
	byFree []int32 // nodes, sorted by free resources in descending order
	tasks  map[*api.Task]*taskRoom
	// ports caches the number of free dynamic ports on each node. Counts are offset by one so that 0 means not yet
	// counted.
	ports []int16
}

// maxCountedPorts is the maximum number of free ports to count per node. In practice, no node needs this many.
const maxCountedPorts = 256

// taskRoom holds cached data for a single task.
type taskRoom struct {
	request *request
	nodes   bitmap // nodes that can run another instance, ignoring dynamic ports
	devices bool
	static  bool // the task has static ports
}

// Demand specifies how many instances of a task to place. Count is the number that must fit, and Others is the maximum
// number of additional instances competing for the same capacity.
type Demand struct {
	Job           *api.Job
	Task          *api.Task // one of the job's tasks
	Count, Others int
}

// NewHeadroom returns a Headroom for s. It makes a single pass over all nodes.
func NewHeadroom(s State) *Headroom {
	b := &batch{view: newView(s, Options{})}
	for e := range s.WithReservations() { // reserved resources are not available to lower-priority jobs
		b.applyReservations(e.Job, e.Reservations)
	}
	r := &Headroom{view: b.view, tasks: map[*api.Task]*taskRoom{}}
	free := make([]float64, len(r.view.nodes))
	for i := range r.view.nodes {
		r.byFree = append(r.byFree, int32(i))
		free[i] = 1 - max(r.view.cpu[i], r.view.memory[i])
	}
	slices.SortStableFunc(r.byFree, func(a, b int32) int { return cmp.Compare(free[b], free[a]) })
	return r
}

// Suffices reports whether all instances are guaranteed to fit, in any placement order, when the node with the given
// ordinal is excluded. The check is conservative: false does not mean that they cannot fit.
//
// An instance can only fail to fit if the other instances exhaust some resource on every feasible node. Suffices
// computes the smallest load that would exhaust each node and adds these up. If the sum exceeds the total load being
// placed, the other instances cannot fill all the nodes, so at least one must have room.
//
// An instance can also make a node unusable without filling it, through distinct_hosts, a static port or a device. Each
// such instance blocks at most one node. Suffices assumes the worst case and excludes one node per instance.
func (r *Headroom) Suffices(wants []Demand, without int) bool {
	var load api.Resources
	instances, withPorts, withDevices := 0, 0, 0
	ports := 0
	for i := range wants {
		w, n := &wants[i], wants[i].Count+wants[i].Others
		ask := w.Task.Reserved()
		load = load.Add(api.Resources{CPU: int64(n) * ask.CPU, Memory: int64(n) * ask.Memory,
			Disk: int64(n) * ask.Disk})
		instances += n
		ports += n * len(w.Task.Ports)
		if len(w.Task.Ports) > 0 {
			withPorts += n
		}
		if len(w.Task.Devices) > 0 {
			withDevices += n
		}
	}
	for i := range wants {
		w := &wants[i]
		if w.Count == 0 {
			continue
		}
		if len(w.Task.LockedDirectories()) > 0 {
			return false // The lost node would keep the write lock, so the replacement has to wait.
		}
		if len(w.Job.BoundVolumes(w.Task))+len(w.Job.BoundHostPaths(w.Task, nil)) > 0 {
			// Volumes tie instances to specific nodes, but this check assumes that all of a task's instances can use
			// the same nodes.
			return false
		}
		if q := r.view.state.Quota(w.Job.RootNamespace()); q.Exceeded() {
			return false
		}
		t := r.task(w)
		others := 0 // Count the instances that could block a node through distinct_hosts, a static port or a device.
		if t.request.distinct {
			others += w.Count + w.Others - 1
		}
		if t.static {
			others += withPorts - 1
		}
		if t.devices {
			others += withDevices - 1
		}
		if !r.cannotFill(t, load, min(others, instances-1), ports, without) {
			return false
		}
	}
	return true
}

// cannotFill reports whether the load of all other instances is too small to fill every node that could run the task.
// The "others" argument is the number of nodes that those instances could block through distinct_hosts, ports or
// devices.
func (r *Headroom) cannotFill(t *taskRoom, load api.Resources, others, ports, without int) bool {
	ask := t.request.task.Reserved()
	rest := load.Sub(ask)
	kinds := 0.0
	for _, amount := range [3]int64{rest.CPU, rest.Memory, rest.Disk} {
		if amount > 0 {
			kinds++
		}
	}
	// We don't know which nodes will be blocked, so assume the worst case. Each node's contribution to the sum is
	// capped, so blocking a node can reduce the sum by at most the cap. Raise the threshold by the cap for each blocked
	// node.
	ceiling := kinds + 1
	enough := kinds + float64(others)*ceiling
	sum := 0.0
	for _, n := range r.byFree {
		node := int(n)
		if node == without || !t.nodes.has(node) || !r.portsLeft(t, node, ports) {
			continue
		}
		sum += min(ceiling, fillable(r.view.free[node].Sub(ask), rest, ceiling))
		if sum > enough {
			return true
		}
	}
	return false
}

// fillable returns the smallest fraction of the load that fills a node. spare is the capacity that the node would have
// left after placing one instance.
func fillable(spare, load api.Resources, ceiling float64) float64 {
	part := ceiling
	for _, of := range [3][2]int64{{spare.CPU, load.CPU}, {spare.Memory, load.Memory}, {spare.Disk, load.Disk}} {
		free, needed := of[0], of[1]
		if needed > 0 && free < needed { // Only consider resources that the load is large enough to exhaust.
			part = min(part, float64(free+1)/float64(needed))
		}
	}
	return part
}

// portsLeft reports whether a node is guaranteed to have enough dynamic ports for all instances.
func (r *Headroom) portsLeft(t *taskRoom, node, ports int) bool {
	if t.request.dynamic == 0 {
		return true
	}
	if r.ports == nil {
		r.ports = make([]int16, len(r.view.nodes))
	}
	if r.ports[node] == 0 {
		r.ports[node] = int16(1 + r.view.freeDynamicPorts(node, maxCountedPorts))
	}
	return int(r.ports[node])-1 >= ports && t.request.portShare(node) >= ports
}

func (r *Headroom) task(w *Demand) *taskRoom {
	if t := r.tasks[w.Task]; t != nil {
		return t
	}
	q := newRequest(r.view, w.Job, w.Task)
	t := &taskRoom{request: q, nodes: newBitmap(len(r.view.nodes)), devices: len(w.Task.Devices) > 0,
		static: slices.ContainsFunc(w.Task.Ports, func(p api.Port) bool { return p.Static != 0 })}
	if q.distinct {
		var rows []model.AllocationRow
		for row := range r.view.state.JobRows(w.Job.Name) {
			rows = append(rows, row)
		}
		q.count(rows, nil)
	}
	q.feasible.each(func(node int) { t.nodes.put(node, q.fits(node)) })
	r.tasks[w.Task] = t
	return t
}
