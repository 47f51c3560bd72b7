// Package preempt chooses which instances to stop to make room for a higher-priority job. The result depends only on
// the instances running on each node.
package preempt

import (
	"cmp"
	"iter"
	"slices"

	"cube/api"
)

// Gap is the minimum priority difference required for preemption. Without it, jobs of nearly equal priority could
// preempt each other forever.
const Gap = 10

// Instance describes an instance running on a node.
type Instance struct {
	ID       api.ID
	Job      string
	Name     string // shown to users
	Priority int    // priority of the instance's job
	Held     api.Resources
	// Stopping is true if the instance is already shutting down, so its resources will be freed without preemption.
	Stopping bool
}

// Capacity tracks node capacity and reservations while a plan is being built. It is not safe for concurrent use.
type Capacity struct {
	load  func(node int) (free api.Resources, instances []Instance)
	nodes map[int]*nodeCapacity
}

// nodeCapacity is the capacity a node will have once its stopping instances have exited.
type nodeCapacity struct {
	free api.Resources // free resources that are not reserved
	// instances lists the preemptible instances, sorted by ascending priority, then by descending size.
	instances []Instance
}

// NewCapacity returns a Capacity that uses the given function to look up each node's free resources and live instances.
func NewCapacity(load func(node int) (free api.Resources, instances []Instance)) *Capacity {
	return &Capacity{load: load, nodes: map[int]*nodeCapacity{}}
}

func (r *Capacity) capacityOfNode(node int) *nodeCapacity {
	if known := r.nodes[node]; known != nil {
		return known
	}
	free, instances := r.load(node)
	out := &nodeCapacity{free: free}
	for _, i := range instances {
		if i.Stopping {
			out.free = out.free.Add(i.Held)
			continue
		}
		out.instances = append(out.instances, i)
	}
	slices.SortFunc(out.instances, func(a, b Instance) int {
		return cmp.Or(cmp.Compare(a.Priority, b.Priority), cmp.Compare(b.Held.Memory, a.Held.Memory),
			cmp.Compare(b.Held.CPU, a.Held.CPU), cmp.Compare(b.ID, a.ID))
	})
	r.nodes[node] = out
	return out
}

// Reserve reserves resources for an instance on the node with the lowest preemption cost. Nodes are compared by the
// highest priority preempted, then by the number of instances preempted, with ties going to the earlier node. Reserve
// returns the node and the instances to preempt. The list is empty if instances that are already stopping will free
// enough resources. ok is false if no node can make room.
func (r *Capacity) Reserve(ask api.Resources, priority int, nodes iter.Seq[int]) (node int, stops []Instance, ok bool) {
	for n := range nodes {
		chosen, fits := r.capacityOfNode(n).choose(ask, priority)
		if !fits {
			continue
		}
		if !ok || cheaper(chosen, stops) {
			node = n
			stops = chosen
			ok = true
		}
	}
	if !ok {
		return 0, nil, false
	}
	on := r.capacityOfNode(node)
	for _, s := range stops {
		on.free = on.free.Add(s.Held)
		on.instances = slices.DeleteFunc(on.instances, func(i Instance) bool { return i.ID == s.ID })
	}
	on.free = on.free.Sub(ask)
	return node, stops, true
}

// Take subtracts a placement's resources from the node's capacity.
func (r *Capacity) Take(node int, held api.Resources) {
	if known := r.nodes[node]; known != nil {
		known.free = known.free.Sub(held)
	}
}

// cheaper reports whether the first list of instances costs less to preempt than the second. Both lists are sorted by
// priority, highest first.
func cheaper(a, b []Instance) bool {
	if len(a) == 0 || len(b) == 0 {
		return len(a) < len(b)
	}
	return cmp.Or(cmp.Compare(a[0].Priority, b[0].Priority), cmp.Compare(len(a), len(b))) < 0
}

// choose returns the instances to preempt, highest priority first. It adds instances, starting with the lowest
// priority, until the request fits. This can free more than necessary, so a second pass in reverse order drops any
// instances that don't need to be preempted.
func (r *nodeCapacity) choose(ask api.Resources, priority int) (chosen []Instance, ok bool) {
	free := r.free
	for _, i := range r.instances {
		if ask.Fits(free) || i.Priority > priority-Gap {
			break
		}
		free = free.Add(i.Held)
		chosen = append(chosen, i)
	}
	if !ask.Fits(free) {
		return nil, false
	}
	slices.Reverse(chosen)
	return slices.DeleteFunc(chosen, func(i Instance) bool {
		without := free.Sub(i.Held)
		if !ask.Fits(without) {
			return false
		}
		free = without
		return true
	}), true
}
