package packing

import "math/bits"

// cluster tracks the free CPU, memory and per-GPU capacity on every machine. It serves as input to the competing
// algorithms and is used to validate every placement, including Cube's.
type cluster struct {
	machines   []Machine
	capacities []capacity
	touched    []bool // whether each machine has ever run a task
	free       usage  // total free capacity across all machines
	total      usage
}

// capacity is the free capacity of a machine.
type capacity struct {
	cpu, memory int64
	gpus        []int16 // free capacity of each GPU, in thousandths
	sum         int64   // sum of gpus
	changes     int32   // This counter is incremented on every update to invalidate cached results.
}

// usage holds CPU, memory and GPU quantities.
type usage struct{ CPU, Memory, GPU int64 }

func (u *usage) add(t *Task, sign int64) {
	u.CPU += sign * t.CPU
	u.Memory += sign * t.Memory
	u.GPU += sign * t.gpu()
}

// placement identifies the machine and GPUs assigned to a task.
type placement struct {
	machine int
	gpus    uint64 // one bit per GPU
}

func newCluster(machines []Machine) *cluster {
	c := &cluster{machines: machines, capacities: make([]capacity, len(machines)), touched: make([]bool, len(machines))}
	for i := range machines {
		m := &machines[i]
		r := &c.capacities[i]
		*r = capacity{cpu: m.CPU, memory: m.Memory, gpus: make([]int16, m.GPUs), sum: int64(m.GPUs) * wholeGPU}
		for g := range r.gpus {
			r.gpus[g] = wholeGPU
		}
		c.total.CPU += m.CPU
		c.total.Memory += m.Memory
		c.total.GPU += r.sum
	}
	c.free = c.total
	return c
}

// fits reports whether the given machine has room for t.
func (c *cluster) fits(machine int, t *Task) bool {
	r := &c.capacities[machine]
	if t.CPU > r.cpu || t.Memory > r.memory || t.gpu() > r.sum {
		return false
	}
	if t.GPUs == 0 {
		return true
	}
	if c.machines[machine].model&t.models == 0 {
		return false
	}
	return r.hasGPUsFor(t)
}

// hasGPUsFor reports whether enough GPUs have room for the task.
func (r *capacity) hasGPUsFor(t *Task) bool {
	n, share := t.GPUs, int16(t.Share)
	for _, left := range r.gpus {
		if left >= share {
			n--
			if n <= 0 {
				return true
			}
		}
	}
	return n <= 0
}

// bestFitGPUs chooses the fullest GPUs that still have room (best fit). This keeps whole GPUs free. It is used for all
// algorithms that do not choose GPUs themselves.
func (r *capacity) bestFitGPUs(t *Task) uint64 {
	var chosen uint64
	for range t.GPUs {
		best := -1
		for g, left := range r.gpus {
			if chosen>>g&1 != 0 || left < int16(t.Share) {
				continue
			}
			if best < 0 || left < r.gpus[best] {
				best = g
			}
		}
		chosen |= 1 << best
	}
	return chosen
}

// valid reports whether the machine and GPUs in s exist and have room for t.
func (c *cluster) valid(s placement, t *Task) bool {
	machineExists := s.machine >= 0 && s.machine < len(c.capacities)
	if !machineExists || !c.fits(s.machine, t) {
		return false
	}
	if bits.OnesCount64(s.gpus) != t.GPUs || bits.Len64(s.gpus) > len(c.capacities[s.machine].gpus) {
		return false
	}
	for rest := s.gpus; rest != 0; rest &= rest - 1 {
		if c.capacities[s.machine].gpus[bits.TrailingZeros64(rest)] < int16(t.Share) {
			return false
		}
	}
	return true
}

// change places a task (sign 1) or removes it (sign -1).
func (c *cluster) change(s placement, t *Task, sign int64) {
	r := &c.capacities[s.machine]
	r.reserve(s.gpus, t, sign)
	r.changes++
	c.touched[s.machine] = true
	c.free.add(t, -sign)
}

func (r *capacity) reserve(gpus uint64, t *Task, sign int64) {
	r.cpu -= sign * t.CPU
	r.memory -= sign * t.Memory
	r.sum -= sign * t.gpu()
	for ; gpus != 0; gpus &= gpus - 1 {
		r.gpus[bits.TrailingZeros64(gpus)] -= int16(sign) * int16(t.Share)
	}
}

// fitsInTotal reports whether the cluster's combined free capacity is enough for the task, counting only GPUs of the
// allowed models.
func (c *cluster) fitsInTotal(t *Task) bool {
	if t.CPU > c.free.CPU || t.Memory > c.free.Memory || t.gpu() > c.free.GPU {
		return false
	}
	if t.GPUs == 0 || t.models == anyModel {
		return true
	}
	left := int64(0)
	for i := range c.capacities {
		if c.machines[i].model&t.models != 0 {
			left += c.capacities[i].sum
		}
	}
	return left >= t.gpu()
}

// anyFits reports whether any machine has room for the task.
func (c *cluster) anyFits(t *Task) bool {
	for i := range c.capacities {
		if c.fits(i, t) {
			return true
		}
	}
	return false
}

func (c *cluster) untouched() int {
	n := 0
	for _, t := range c.touched {
		if !t {
			n++
		}
	}
	return n
}
