package scheduler

import (
	"math"
	"slices"

	"cube/api"
)

// Device fragmentation is estimated against a synthetic workload, defined by these constants. The workload covers the
// range of possible requests uniformly and is not derived from a real trace. The results are not sensitive to the exact
// values.
const (
	assumedShares = 10 // number of share sizes: 10%, 20%, ..., 100% of a device
	assumedStep   = api.WholeDevice / assumedShares
	// assumedAmounts is the number of task sizes. They range from 0.25 to 1.5 times the cluster's average CPU and
	// memory per device (see quarters).
	assumedAmounts = 5
	// multiDeviceWeight is the weight of a multi-device task relative to a single-device task. It gives multi-device
	// tasks about 5% of the total weight, which is enough to keep some nodes empty for them.
	multiDeviceWeight = 0.2
	// priorUse stabilizes the average CPU and memory per device in a nearly empty cluster, where a few instances could
	// otherwise skew it. The average is computed as if this fraction of all devices, CPU and memory were in use on top
	// of the actual usage.
	priorUse = 0.05
	// lossWeight is the weight of stranded devices relative to node utilization. It is high enough that utilization
	// acts only as a tiebreaker.
	lossWeight = 1000
)

// quarters returns the sizes of the synthetic tasks, in quarters of the average CPU and memory per device.
func quarters() [assumedAmounts]int64 { return [assumedAmounts]int64{1, 2, 3, 4, 6} }

// fitEstimate measures the fragmentation of one device type. For each task in the synthetic workload, it computes how
// much of a node's free device capacity is usable, given the node's free CPU and memory.
//
// Usable capacity is weighted by a price that rises as the capacity becomes scarcer in the cluster. For example, if
// only a few nodes can still run an eight-device task, fragmenting one of them is expensive. Prices stay fixed during a
// batch, so placing an instance doesn't affect the scores of other nodes.
type fitEstimate struct {
	devices *devices
	typ     int32
	cpu     int64 // average CPU per device, in millicores
	memory  int64 // average memory per device, in MiB
	counts  []int // devices per multi-device task: 2, 4, 8, ...
	price   []float64
	usable  []int64 // reused buffer; see estimate
}

// newFitEstimate computes the prices for a device type by scanning all nodes. It returns nil if the type has no free
// capacity.
func newFitEstimate(v *view, typ int32) *fitEstimate {
	p := &fitEstimate{devices: v.devices, typ: typ}
	largest, left := p.measureUsage(v)
	if left == 0 {
		return nil
	}
	for n := 2; n <= largest; n *= 2 {
		p.counts = append(p.counts, n)
	}
	kinds := (assumedShares + len(p.counts)) * assumedAmounts
	p.usable = make([]int64, kinds)
	total := make([]int64, kinds)
	for node := range v.nodes {
		if p.has(node) {
			p.estimate(node, v.free[node].CPU, v.free[node].Memory, v.devices.leftOnNode(node))
			for i, u := range p.usable {
				total[i] += u
			}
		}
	}
	// Each price is the cost of 1/1000 of a device. Dividing by the total weight makes a whole device cost 1 in an
	// unfragmented cluster.
	weight := 0.0
	p.price = make([]float64, kinds)
	for i := range p.price {
		p.price[i] = 1
		if i >= assumedShares*assumedAmounts {
			p.price[i] = multiDeviceWeight
		}
		weight += p.price[i]
	}
	for i := range p.price {
		if total[i] > 0 {
			p.price[i] *= float64(left) / (api.WholeDevice * weight * float64(total[i]))
		}
	}
	return p
}

// measureUsage computes the average CPU and memory reserved per device in use. It returns the size of the largest
// device group and the total free capacity in thousandths of a device.
func (p *fitEstimate) measureUsage(v *view) (largest int, left int64) {
	d := v.devices
	t := &d.types[p.typ]
	var all, held, cpu, memory int64 // device totals (all, held) are in thousandths
	var has api.Resources
	for node, n := range v.nodes {
		if t.total[node] == 0 {
			continue
		}
		all += int64(t.total[node]) * api.WholeDevice
		left += int64(t.free[node])
		cpu += n.Resources.CPU - v.free[node].CPU
		memory += n.Resources.Memory - v.free[node].Memory
		has = has.Add(n.Resources)
		for g := d.groups[node]; g < d.groups[node+1]; g++ {
			if d.kinds[d.kind[g]].typ == p.typ {
				largest = max(largest, len(d.group(g)))
			}
		}
	}
	held = all - left
	if all > 0 {
		inUse := (float64(held) + priorUse*float64(all)) / api.WholeDevice
		p.cpu = int64((float64(cpu) + priorUse*float64(has.CPU)) / inUse)
		p.memory = int64((float64(memory) + priorUse*float64(has.Memory)) / inUse)
	}
	return largest, left
}

func (p *fitEstimate) has(node int) bool { return p.devices.types[p.typ].total[node] > 0 }

// value returns the node's usable device capacity, weighted by price and summed over all synthetic tasks.
func (p *fitEstimate) value(node int, cpu, memory int64, left []int16) float64 {
	if !p.has(node) {
		return 0
	}
	p.estimate(node, cpu, memory, left)
	sum := 0.0
	for i, u := range p.usable {
		// The explicit conversion prevents a fused multiply-add, which would make the result machine-dependent.
		sum += float64(p.price[i] * float64(u))
	}
	return sum
}

// estimate fills p.usable with the device capacity that each synthetic task could use on the node, in thousandths. The
// entries are ordered by device count and share, then by task size. The last argument lists the free capacity of each
// device on the node, regardless of type.
func (p *fitEstimate) estimate(node int, cpu, memory int64, left []int16) {
	d := p.devices
	// shares[s] is the total free capacity of the devices that have room for share size s.
	var shares [assumedShares]int64
	clear(p.usable)
	at := d.first[d.groups[node]]
	// The rest of p.usable is for multi-device tasks, with one row per device count. Such a task can only use a group
	// that has enough completely free devices. The loop sums the capacity of those devices and stores the total in each
	// row's first entry.
	whole := p.usable[assumedShares*assumedAmounts:]
	for g := d.groups[node]; g < d.groups[node+1]; g++ {
		if d.kinds[d.kind[g]].typ != p.typ {
			continue
		}
		free := 0
		for _, l := range left[d.first[g]-at : d.first[g+1]-at] {
			if l == api.WholeDevice {
				free++
				continue
			}
			for s := 0; s < assumedShares && int(l) >= (s+1)*assumedStep; s++ {
				shares[s] += int64(l)
			}
		}
		for s := range shares {
			shares[s] += int64(free) * api.WholeDevice
		}
		for c, n := range p.counts {
			if free >= n {
				whole[c*assumedAmounts] += int64(free) * api.WholeDevice
			}
		}
	}
	// Devices are only usable if there is enough CPU and memory to go with them. Compute how much device capacity, in
	// thousandths, the smallest tasks could use before the node runs out of CPU or memory.
	affordable := int64(math.MaxInt64)
	if p.cpu > 0 {
		affordable = min(affordable, max(cpu, 0)*4*api.WholeDevice/p.cpu)
	}
	if p.memory > 0 {
		affordable = min(affordable, max(memory, 0)*4*api.WholeDevice/p.memory)
	}
	var most [assumedAmounts]int64 // the corresponding limit for each task size
	for i, q := range quarters() {
		most[i] = affordable / q
	}
	for s, sum := range shares {
		capUsable(p.usable[s*assumedAmounts:], sum, &most, int64(s+1)*assumedStep)
	}
	for c, n := range p.counts {
		capUsable(whole[c*assumedAmounts:], whole[c*assumedAmounts], &most, int64(n)*api.WholeDevice)
	}
}

// capUsable stores the usable device capacity for each task size. Usable capacity is limited by the node's free CPU and
// memory. If not even one task fits, the usable capacity is zero.
func capUsable(into []int64, sum int64, most *[assumedAmounts]int64, need int64) {
	if sum == 0 {
		return
	}
	for i, m := range most {
		if m < need {
			m = 0
		}
		into[i] = min(sum, m)
	}
}

// nodeFits contains the fit estimates for all device types in the view.
type nodeFits struct {
	fitEstimate []*fitEstimate
	value       []float64 // cached value of each node's free devices; NaN if stale
	left        []int16   // reused buffer

	// losses caches how much usable device capacity a node would lose by running an instance of the current task. Most
	// clusters have many identical nodes, so entries are keyed by a hash of the node's free resources. Each new task or
	// placement invalidates the cache by incrementing the round counter.
	losses [256]struct {
		round int
		node  int
		loss  float64
	}
	round int
}

// changed invalidates the cached values for a node after its free resources have changed.
func (o *nodeFits) changed(node int) {
	o.value[node] = math.NaN()
	o.round++
}

// nodeFits returns the fit estimates, which are computed once per batch.
func (v *view) nodeFits() *nodeFits {
	if v.devices.nodeFits == nil {
		o := &nodeFits{value: make([]float64, len(v.nodes))}
		for typ := range v.devices.types {
			if p := newFitEstimate(v, int32(typ)); p != nil {
				o.fitEstimate = append(o.fitEstimate, p)
			}
		}
		for i := range o.value {
			o.value[i] = math.NaN()
		}
		v.devices.nodeFits = o
	}
	return v.devices.nodeFits
}

// valueOf returns the total value of the node's devices across all types, given its free resources.
func (o *nodeFits) valueOf(node int, cpu, memory int64, left []int16) float64 {
	sum := 0.0
	for _, p := range o.fitEstimate {
		sum += p.value(node, cpu, memory, left)
	}
	return sum
}

// leastLoss replaces bestFit in clusters with devices. It prefers the node where a placement strands the least device
// capacity, with ties going to the fullest node. Anti-affinity still applies: two instances are placed on separate
// nodes unless that strands more than a third of a device. Nodes without devices are ranked as in bestFit.
func (r *request) leastLoss() scoring {
	o, d := r.view.nodeFits(), r.view.devices
	o.round++
	return func(node int) float64 {
		if d.groups[node] == d.groups[node+1] {
			return r.bestFit(node) / (1 + lossWeight)
		}
		seen := &o.losses[d.hash(node, r.view.free[node])%uint64(len(o.losses))]
		if seen.round != o.round || !r.view.equivalent(seen.node, node) {
			seen.round, seen.node, seen.loss = o.round, node, r.loss(o, node)
		}
		lost := seen.loss
		return (r.fullAfter(node)-lossWeight*lost/(1+lost))/(1+lossWeight) - r.antiAffinity(node)
	}
}

// equivalent reports whether nodes a and b would lose the same amount of usable device capacity if an instance were
// placed on them.
func (v *view) equivalent(a, b int) bool {
	d := v.devices
	groups := d.groups[a+1] - d.groups[a]
	if v.free[a].CPU != v.free[b].CPU || v.free[a].Memory != v.free[b].Memory || d.groups[b+1]-d.groups[b] != groups {
		return false
	}
	for i := range groups {
		g, h := d.groups[a]+i, d.groups[b]+i
		if d.kind[g] != d.kind[h] || !slices.Equal(d.group(g), d.group(h)) {
			return false
		}
	}
	return true
}

// loss returns the usable device capacity that would be lost by placing an instance on the node.
func (r *request) loss(o *nodeFits, node int) float64 {
	v, d, ask := r.view, r.view.devices, r.task.Reserved()
	cpu, memory := v.free[node].CPU, v.free[node].Memory
	if math.IsNaN(o.value[node]) {
		o.value[node] = o.valueOf(node, cpu, memory, d.leftOnNode(node))
	}
	o.left = append(o.left[:0], d.leftOnNode(node)...)
	for i := range r.devices {
		a := &r.devices[i]
		g := a.best(d, node)
		own := o.left[d.first[g]-d.first[d.groups[node]]:][:len(d.group(g))]
		r.chosen = a.Choose(own, r.chosen[:0])
		for _, place := range r.chosen {
			own[place] -= int16(a.Share)
		}
	}
	return max(o.value[node]-o.valueOf(node, cpu-ask.CPU, memory-ask.Memory, o.left), 0)
}
