package scheduler

import (
	"cmp"
	"slices"

	"cube/api"
)

// Headroom checks whether instances can certainly be placed, without placing them. It is only valid for the state that
// it was created from. It is not safe for concurrent use.
type Headroom struct {
	view   *view
	byFree []int32 // nodes, sorted by free resources in descending order
	tasks  map[*api.Task]*taskRoom
	// ports is 1 + the number of free dynamic ports of each node, up to maxCountedPorts. It is 0 if they have not been
	// counted yet.
	ports []int16
}

// maxCountedPorts is the maximum number of free ports that are counted on a node. No node needs more than that for its
// instances.
const maxCountedPorts = 256

// taskRoom contains the cached data of one task.
type taskRoom struct {
	request *request
	nodes   bitmap // nodes that can run another instance, ignoring dynamic ports
	devices bool
	static  bool // the task has static ports
}

// Demand describes how many instances of a task to place. Count instances must be placed, and up to Others more may be
// placed.
type Demand struct {
	Job           *api.Job
	Task          *api.Task // one of the job's tasks
	Count, Others int
}

// NewHeadroom creates a Headroom for a state. It reads all nodes once.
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

// Suffices reports whether all instances can certainly be placed if one node, given by its ordinal, is not used. The
// result holds for any order and any choice of nodes. False means that it is uncertain.
//
// Proof: Suppose that the last instance of a task cannot be placed. Then each node that could run it at the start has
// since been filled, until one of its resources was too scarce for the instance. The minimum usage that fills a node is
// known, and so is the total usage of all other instances. If the minimums add up to more than this total, at least one
// node has not been filled.
//
// A node can also be blocked in other ways: by another instance of a task with distinct hosts, by a static port or by a
// device. Each of these blocks only one node, so the sum leaves out the same number of nodes, starting with the
// largest.
func (r *Headroom) Suffices(wants []Demand, without int) bool {
	var load api.Resources
	instances, withPorts, withDevices := 0, 0, 0 // all instances, those with dynamic ports, and those with devices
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
		t := r.task(w)
		others := 0 // instances that may block a node in other ways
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

// cannotFill reports whether the load, without one instance of the task, is too small to fill all nodes. others is the
// number of nodes that may be blocked in other ways.
func (r *Headroom) cannotFill(t *taskRoom, load api.Resources, others, ports, without int) bool {
	ask := t.request.task.Reserved()
	rest := load.Sub(ask)
	kinds := 0.0
	for _, amount := range [3]int64{rest.CPU, rest.Memory, rest.Disk} {
		if amount > 0 {
			kinds++
		}
	}
	// No node contributes more than most to the sum, so leaving out a node never reduces it by more than that.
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

// fillable returns the smallest fraction of the load that fills a node. over is the node's free capacity beyond the
// needs of one instance.
func fillable(spare, load api.Resources, ceiling float64) float64 {
	part := ceiling
	for _, of := range [3][2]int64{{spare.CPU, load.CPU}, {spare.Memory, load.Memory}, {spare.Disk, load.Disk}} {
		if of[1] > 0 && of[0] < of[1] { // otherwise, the load is too small to use up this resource
			part = min(part, float64(of[0]+1)/float64(of[1]))
		}
	}
	return part
}

// portsLeft reports whether a node certainly has enough dynamic ports for all instances.
func (r *Headroom) portsLeft(t *taskRoom, node, ports int) bool {
	if t.request.dynamic == 0 {
		return true
	}
	if r.ports == nil {
		r.ports = make([]int16, len(r.view.nodes))
	}
	if r.ports[node] == 0 {
		r.ports[node] = int16(1 + r.view.freeDynamicPorts(node, nil, maxCountedPorts))
	}
	return int(r.ports[node])-1 >= ports
}

func (r *Headroom) task(w *Demand) *taskRoom {
	if t := r.tasks[w.Task]; t != nil {
		return t
	}
	q := newRequest(r.view, w.Job, w.Task)
	t := &taskRoom{request: q, nodes: newBitmap(len(r.view.nodes)), devices: len(w.Task.Devices) > 0,
		static: slices.ContainsFunc(w.Task.Ports, func(p api.Port) bool { return p.Static != 0 })}
	if q.distinct {
		var rows []api.AllocationRow
		for row := range r.view.state.JobRows(w.Job.Name) {
			rows = append(rows, row)
		}
		q.count(rows, nil)
	}
	q.feasible.each(func(node int) { t.nodes.put(node, q.fits(node)) })
	r.tasks[w.Task] = t
	return t
}
