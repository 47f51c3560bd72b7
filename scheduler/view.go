package scheduler

import (
	"cmp"
	"iter"
	"slices"

	"cube/api"
	"cube/api/reason"
)

// view holds the node state seen by a single batch. Frequently used data is stored in columns indexed by node ordinal,
// so a pass over 5,000 nodes reads a few hundred kilobytes sequentially. Resources used by the plan are subtracted
// immediately so that later evaluations account for them. A Cache retains the view between batches so that it can be
// updated incrementally.
type view struct {
	nodeCache
	state State
	base  uint64

	free        []api.Resources // free resources per node after this plan's placements
	planned     []api.Resources // resources that this plan uses on each node
	cpu, memory []float64       // reserved fraction of each node's CPU and memory
	changes     []int32         // changed nodes, in order of modification
	ratings     lru[*ratings]

	// taken maps each port that this plan has assigned or reserved to the reason it is unavailable.
	taken map[nodePort]reason.Plain
	// portCursor holds the position at which to resume the dynamic port search on each node, or 0 if no search has
	// started.
	portCursor  []int32
	ports       portShares
	counts      counts                             // counts for the task that is being placed
	devices     *devices                           // nil if no node has devices
	volumeHomes map[string]int                     // the node on which this batch has put each volume that Cube creates
	newLocks    []api.WriteLock                    // of the instances that this batch has placed
	held        map[int]map[string]api.VolumeUsers // volume users by node; loaded on demand
	scratch     []candidate                        // scratch buffer shared by rankings
	lastRotated int                                // last node used by round-robin in this batch; -1 if none

	loadOf      func(nodeID string) (api.NodeLoad, bool)
	measured    *measured    // nil until an algorithm needs it
	opportunity *opportunity // nil until epvm needs it
}

func newView(s State, o Options) *view {
	v := &view{taken: map[nodePort]reason.Plain{}, ratings: newLRU[*ratings](maxRatings)}
	size := 0
	for range s.Nodes() { // Counting first is cheaper than growing the columns.
		size++
	}
	v.nodes = make([]*api.Node, 0, size)
	v.free = make([]api.Resources, 0, size)
	for n, h := range s.Nodes() {
		v.nodes = append(v.nodes, n)
		v.free = append(v.free, n.Resources.Sub(h))
	}
	v.nodeCache = newNodeCache(v.nodes)
	v.planned = make([]api.Resources, size)
	v.scratch = make([]candidate, size)
	v.portCursor = make([]int32, size)
	floats := make([]float64, 2*size)
	v.cpu, v.memory = floats[:size], floats[size:]
	ints := make([]int32, 3*size)
	v.counts = counts{task: ints[:size], job: ints[size : 2*size], live: ints[2*size:], smallest: make([]float64, size)}
	for i := range v.nodes {
		v.recompute(i)
	}
	if slices.ContainsFunc(v.nodes, func(n *api.Node) bool { return len(n.Devices) > 0 }) {
		v.devices = newDevices(v.nodes, s.DevicesHeld())
	}
	v.begin(s, o)
	return v
}

// begin clears any state left over from the previous batch.
func (v *view) begin(s State, o Options) {
	v.state, v.base, v.loadOf = s, s.Index(), o.Load
	v.lastRotated = -1
	v.measured, v.opportunity = nil, nil
	clear(v.taken)
	clear(v.ports.nodes)
	clear(v.ports.own)
	v.held = nil
	v.volumeHomes = nil
	v.newLocks = nil
	clear(v.planned)
	clear(v.portCursor)
	v.counts.clear()
	if v.devices != nil {
		v.devices.nodeFits = nil
	}
	v.ratings.keep(func(r *ratings) bool { return r.reusable })
	if len(v.changes) > len(v.nodes) {
		// Drop the cached scores, since rescoring every node is cheaper than replaying this many changes.
		v.changes = v.changes[:0]
		v.ratings.keep(func(*ratings) bool { return false })
	}
}

// refresh brings the view up to date with s for a new batch. It returns false if the view must be rebuilt because nodes
// were added or removed or too much has changed.
func (v *view) refresh(s State, o Options) bool {
	i := 0
	for n, held := range s.Nodes() {
		if i == len(v.nodes) {
			return false
		}
		fresh := v.nodes[i] != n
		if fresh && !v.replace(i, n) {
			return false
		}
		if free := v.total[i].Sub(held); fresh || free != v.free[i] {
			v.free[i] = free
			v.recompute(i)
			v.changes = append(v.changes, int32(i))
		}
		i++
	}
	if i < len(v.nodes) {
		return false
	}
	if v.devices != nil {
		for node, held := range s.DevicesHeld() {
			if v.devices.setUsed(node, held) {
				v.changes = append(v.changes, int32(node))
			}
		}
	}
	v.begin(s, o)
	return true
}

// recompute updates the columns derived from the node's free resources.
func (v *view) recompute(node int) {
	total, free := &v.total[node], &v.free[node]
	v.cpu[node] = float64(total.CPU-free.CPU) * v.perCPU[node]
	v.memory[node] = float64(total.Memory-free.Memory) * v.perMemory[node]
}

// grant holds the ports and devices assigned to an instance.
type grant struct {
	ports   []api.PortBinding
	devices []api.DeviceClaim
}

// assign allocates resources, ports and devices on the node to an instance.
func (v *view) assign(node int, held api.Resources, g grant) {
	v.free[node] = v.free[node].Sub(held)
	v.planned[node] = v.planned[node].Add(held)
	for _, p := range g.ports {
		for port := range p.HostPorts() {
			v.taken[nodePort{node, port}] = reason.PortHeld
		}
	}
	if len(g.devices) > 0 {
		v.devices.take(node, v.nodes[node].Devices, g.devices)
	}
	v.recompute(node)
	if v.opportunity != nil {
		v.opportunity.recompute(v, node)
	}
	if v.devices != nil && v.devices.nodeFits != nil {
		v.devices.nodeFits.changed(node)
	}
	v.changes = append(v.changes, int32(node))
}

// reserve claims as much of a reservation as is currently free on the node and returns the remainder.
func (v *view) reserve(node int, room api.Resources) (rest api.Resources) {
	free := v.free[node]
	there := api.Resources{CPU: min(room.CPU, max(free.CPU, 0)), Memory: min(room.Memory, max(free.Memory, 0)),
		Disk: min(room.Disk, max(free.Disk, 0))}
	v.assign(node, there, grant{})
	return room.Sub(there)
}

// reserveClaims reserves t's static ports and volumes on the given node.
func (v *view) reserveClaims(node int, t *api.Task) {
	for _, p := range t.Ports {
		for port := range p.StaticPorts() {
			v.taken[nodePort{node, port}] = reason.PortReserved
		}
	}
	v.useVolumes(node, t.Volumes)
}

// ordinal returns the position of the node with the given ID, or where it would be inserted.
func (v *view) ordinal(id string) int {
	i, _ := slices.BinarySearchFunc(v.nodes, id, func(n *api.Node, id string) int { return cmp.Compare(n.ID, id) })
	return i
}

// node returns the node with the given ID, or nil.
func (v *view) node(id string) *api.Node {
	if i := v.ordinal(id); i < len(v.nodes) && v.nodes[i].ID == id {
		return v.nodes[i]
	}
	return nil
}

// everyNode yields the ordinal of each node.
func (v *view) everyNode() iter.Seq[int] {
	return func(yield func(int) bool) {
		for node := range v.nodes {
			if !yield(node) {
				return
			}
		}
	}
}

// set stores value under key in *m, allocating the map if it is nil.
func set[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

// measured holds each node's measured load as a fraction of the machine's total capacity. A negative value means the
// load is unknown.
type measured struct {
	cpu, memory       []float64
	perCPU, perMemory []float64
}

// load returns the measured load for all nodes. The load is read once per batch.
func (v *view) load() *measured {
	if v.measured != nil {
		return v.measured
	}
	size := len(v.nodes)
	floats := make([]float64, 4*size)
	m := &measured{floats[:size], floats[size : 2*size], floats[2*size : 3*size], floats[3*size:]}
	for i, n := range v.nodes {
		m.cpu[i], m.memory[i] = -1, -1
		if v.loadOf == nil {
			continue
		}
		l, ok := v.loadOf(n.ID)
		if ok && l.CPUTotal > 0 {
			m.perCPU[i] = inverse(l.CPUTotal)
			m.cpu[i] = float64(max(l.CPU, 0)) * m.perCPU[i]
		}
		if ok && l.MemoryTotal > 0 {
			m.perMemory[i] = inverse(l.MemoryTotal)
			m.memory[i] = float64(max(l.Memory, 0)) * m.perMemory[i]
		}
	}
	v.measured = m
	return m
}

// usedCPU returns the node's CPU utilization as a fraction, combining its measured load with this plan's placements. ok
// is false if the load is unknown.
func (m *measured) usedCPU(v *view, node int) (used float64, ok bool) {
	return m.cpu[node] + float64(v.planned[node].CPU)*m.perCPU[node], m.cpu[node] >= 0
}

// usedMemory is like usedCPU, but for memory.
func (m *measured) usedMemory(v *view, node int) (used float64, ok bool) {
	return m.memory[node] + float64(v.planned[node].Memory)*m.perMemory[node], m.memory[node] >= 0
}

// fraction returns the part of a node that r takes up, as the mean of its CPU share and its memory share.
func (v *view) fraction(node int, r api.Resources) float64 {
	return (float64(r.CPU)*v.perCPU[node] + float64(r.Memory)*v.perMemory[node]) / 2
}
