package scheduler

import (
	"math"
	"slices"

	"cube/api"
)

// These constants describe the future tasks that the scheduler assumes when it estimates how useful a node's free
// devices are. They are not based on a real workload. Instead, the tasks are spread evenly over all possible requests.
// Small changes to these constants make little difference.
const (
	assumedShares = 10 // tasks request 10 %, 20 % and so on up to 100 % of one device
	assumedStep   = api.WholeDevice / assumedShares
	// A task requests one device together with 1/4, 2/4, 3/4, 4/4 or 6/4 of the CPU and memory that tasks usually use
	// per device in this cluster.
	assumedAmounts = 5
	// multiDeviceWeight is the weight of a task that requests several devices. A task with one device has a weight of
	// 1. Tasks with several devices make up about a twentieth of the total weight. This is enough to protect the empty
	// nodes that they need.
	multiDeviceWeight = 0.2
	// priorUse prevents extreme values for the usual CPU and memory while few devices are in use. The usual amount is
	// the average over all devices in use. This average is calculated as if an additional fraction of all devices were
	// in use, together with the same fraction of their machines' CPU and memory.
	priorUse = 0.05
	// lossWeight is the weight of lost devices, relative to how full the node gets. The latter only decides between
	// otherwise equal nodes.
	lossWeight = 1000
)

// quarters returns the CPU and memory of the assumed tasks, in quarters of the usual amount.
func quarters() [assumedAmounts]int64 { return [assumedAmounts]int64{1, 2, 3, 4, 6} }

// fitEstimate estimates how useful the nodes' free devices of one type are. It assumes a set of typical tasks. For each
// of them, it computes how much of a node's devices such tasks could use, given the node's free CPU, memory and device
// shares.
//
// The scarcer a kind of capacity is in the cluster, the more its loss costs. For example, if few nodes could still run
// a task with eight devices, then losing one of these nodes is expensive. If all nodes could, it is cheap. The prices
// are fixed for a batch, so a placement only changes the score of its own node.
type fitEstimate struct {
	devices *devices
	typ     int32
	cpu     int64 // usual CPU for one device, in thousandths of a core
	memory  int64 // usual memory for one device, in MiB
	counts  []int // devices requested by the assumed tasks with several devices: 2, 4, 8...
	price   []float64
	usable  []int64 // reused buffer; see estimate
}

// newFitEstimate reads all nodes. It returns nil if no device of the type has free capacity.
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
			p.estimate(node, v.free[node].CPU, v.free[node].Memory, v.devices.of(node))
			for i, u := range p.usable {
				total[i] += u
			}
		}
	}
	// Prices are per thousandth of a device. If every task could use all free devices, the loss of one device would
	// cost 1.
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

// measureUsage computes the CPU and memory that tasks usually use per device. It returns the size of the largest group
// and the free thousandths of all devices.
func (p *fitEstimate) measureUsage(v *view) (largest int, left int64) {
	d := v.devices
	t := &d.types[p.typ]
	var all, held, cpu, memory int64 // all and held are in thousandths of a device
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

// value returns how useful a node's free devices are for future tasks.
func (p *fitEstimate) value(node int, cpu, memory int64, left []int16) float64 {
	if !p.has(node) {
		return 0
	}
	p.estimate(node, cpu, memory, left)
	sum := 0.0
	for i, u := range p.usable {
		// The conversion prevents a fused multiply-add, which gives different results on different machines.
		sum += float64(p.price[i] * float64(u))
	}
	return sum
}

// estimate sets p.usable to the thousandths of the node's devices that each of the assumed tasks could use. p.usable is
// ordered by device count and share, then by CPU and memory. left contains the free thousandths of every device on the
// node, including devices of other types.
func (p *fitEstimate) estimate(node int, cpu, memory int64, left []int16) {
	d := p.devices
	var shares [assumedShares]int64 // total free thousandths of the devices that have at least this share free
	clear(p.usable)
	at := d.first[d.groups[node]]
	// The first element for each count starts as the free capacity of groups with that many free devices.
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
			for s, share := 0, int16(assumedStep); s < assumedShares && l >= share; s, share = s+1,
				share+assumedStep {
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
	// affordable is how many thousandths of devices could each get a quarter of the usual CPU and memory.
	affordable := int64(math.MaxInt64)
	if p.cpu > 0 {
		affordable = min(affordable, max(cpu, 0)*4*api.WholeDevice/p.cpu)
	}
	if p.memory > 0 {
		affordable = min(affordable, max(memory, 0)*4*api.WholeDevice/p.memory)
	}
	var most [assumedAmounts]int64 // the same for each assumed amount of CPU and memory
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

// capUsable stores how much of sum the tasks can use with each assumed amount of CPU and memory. It stores zero if the
// result is less than need.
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
	value       []float64 // value of each node's free devices; NaN if it has to be computed again
	left        []int16   // reused buffer

	// losses caches the loss of the current task on nodes that were already checked, keyed by a hash of their free
	// resources. In most clusters, many nodes are alike. Each task and each placement starts a new round, which
	// invalidates all earlier entries.
	losses [256]struct {
		round int
		node  int
		loss  float64
	}
	round int
}

// changed must be called after the free resources of a node have changed.
func (o *nodeFits) changed(node int) {
	o.value[node] = math.NaN()
	o.round++
}

// nodeFits returns the estimates. They are computed once for each batch.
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

// valueOf returns how useful a node's devices would be with the given free resources.
func (o *nodeFits) valueOf(node int, cpu, memory int64, left []int16) float64 {
	sum := 0.0
	for _, p := range o.fitEstimate {
		sum += p.value(node, cpu, memory, left)
	}
	return sum
}

// leastLoss replaces bestFit in clusters with devices. It chooses the node where future tasks lose the least. Among
// equal nodes, it chooses the fullest one. It avoids nodes that already run a large part of the task: the second of two
// instances goes to another node unless that costs more than a third of a device. Among nodes without devices,
// leastLoss gives the same order as bestFit.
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

// equivalent reports whether an instance would cause the same loss on two nodes.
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

// loss returns how many devices future tasks would lose if the node ran an instance of the task.
func (r *request) loss(o *nodeFits, node int) float64 {
	v, d, ask := r.view, r.view.devices, r.task.Reserved()
	cpu, memory := v.free[node].CPU, v.free[node].Memory
	if math.IsNaN(o.value[node]) {
		o.value[node] = o.valueOf(node, cpu, memory, d.of(node))
	}
	o.left = append(o.left[:0], d.of(node)...)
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
