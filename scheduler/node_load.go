package scheduler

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
