package packing

import (
	"cmp"
	"math/rand/v2"
	"slices"
)

// fgd implements fragmentation gradient descent (Weng et al., "Beware of Fragmentation: Scheduling GPU-Sharing
// Workloads with Fragmentation Gradient Descent", USENIX ATC 2023). It places each task so as to minimize the increase
// in expected fragmentation.
//
// A machine's fragmentation is the free GPU capacity that an average task in the workload cannot use. If the task does
// not fit on the machine or needs no GPU, all free GPU capacity counts as fragmented. Otherwise, a GPU's free capacity
// only counts if it is too small for the task.
//
// As in the paper, the algorithm knows the whole workload in advance. Unlike the reference implementation, it does not
// quantize scores to 100 steps, and it considers memory as well as CPU. Ties go to the fullest machine or, if rng is
// set, to a random one as in the reference implementation. Neither variant wins on every trace.
type fgd struct {
	cluster *cluster
	rng     *rand.Rand // if nil, ties go to the fullest machine
	demands []demand
	cache   [][]gradient // indexed by task kind, then machine
	before  []gradient   // current fragmentation by machine
	scratch capacity
}

// demand is a group of tasks with the same GPU requirements.
type demand struct {
	gpus   Task // only the GPU fields are set
	shapes []taskShape
}

type taskShape struct {
	cpu, memory int64
	part        float64 // fraction of all tasks
}

// gradient is the effect of placing a task of a given kind on a machine. It is valid until the machine changes.
type gradient struct {
	// version is the machine's change counter at the time the gradient was computed, plus 1. The offset ensures that
	// the zero value is always stale.
	version int32
	fits    bool
	score   float64
	full    float64
	gpus    uint64
}

func newFGD(c *cluster, t *Trace, ties *rand.Rand) *fgd {
	return &fgd{cluster: c, rng: ties, demands: demands(t.Tasks), cache: make([][]gradient, t.kinds),
		before: make([]gradient, len(c.capacities))}
}

// demands returns the distribution of task requirements. Tasks that need no GPU are omitted because they add nothing to
// the amount of usable GPU capacity.
func demands(tasks []Task) []demand {
	type gpus struct {
		count, share int
		models       uint64
	}
	type request struct {
		gpus
		cpu, memory int64
	}
	counts := map[request]int{}
	for i := range tasks {
		if t := &tasks[i]; t.GPUs > 0 {
			counts[request{gpus{t.GPUs, t.Share, t.models}, t.CPU, t.Memory}]++
		}
	}
	by := map[gpus][]taskShape{}
	for a, n := range counts {
		by[a.gpus] = append(by[a.gpus], taskShape{a.cpu, a.memory, float64(n) / float64(len(tasks))})
	}
	var all []demand
	for g, l := range by {
		slices.SortFunc(l,
			func(a, b taskShape) int { return cmp.Or(cmp.Compare(a.cpu, b.cpu), cmp.Compare(a.memory, b.memory)) })
		all = append(all, demand{Task{GPUs: g.count, Share: g.share, models: g.models}, l})
	}
	slices.SortFunc(all, func(a, b demand) int {
		return cmp.Or(cmp.Compare(a.gpus.GPUs, b.gpus.GPUs), cmp.Compare(a.gpus.Share, b.gpus.Share),
			cmp.Compare(a.gpus.models, b.gpus.models))
	})
	return all
}

// fragmentation returns the machine's free GPU capacity minus the amount an average task can use.
func (f *fgd) fragmentation(model uint64, r *capacity) float64 {
	left := float64(r.sum)
	if r.sum == 0 {
		return 0
	}
	for i := range f.demands {
		d := &f.demands[i]
		if model&d.gpus.models == 0 {
			continue
		}
		usable, fitting := 0, 0
		for _, g := range r.gpus {
			if g >= int16(d.gpus.Share) {
				usable += int(g)
				fitting++
			}
		}
		if fitting < d.gpus.GPUs {
			continue
		}
		for _, l := range d.shapes {
			if l.cpu > r.cpu {
				break
			}
			if l.memory <= r.memory {
				left -= l.part * float64(usable)
			}
		}
	}
	return left
}

func (f *fgd) place(_ int, t *Task) (placement, bool) {
	if f.cache[t.kind] == nil {
		f.cache[t.kind] = make([]gradient, len(f.cluster.capacities))
	}
	cache, best, ties := f.cache[t.kind], -1, 0
	for i := range cache {
		g := &cache[i]
		if g.version != f.cluster.capacities[i].changes+1 {
			*g = f.descend(i, t)
		}
		if !g.fits {
			continue
		}
		if best >= 0 && g.score < cache[best].score {
			continue
		}
		switch {
		case best < 0 || g.score > cache[best].score:
			best, ties = i, 1
		case f.rng == nil:
			if g.full > cache[best].full {
				best = i
			}
		default:
			ties++
			if f.rng.IntN(ties) == 0 {
				best = i
			}
		}
	}
	if best < 0 {
		return placement{}, false
	}
	return placement{best, cache[best].gpus}, true
}

func (f *fgd) remove(int) {}

// descend picks the GPUs on a machine that minimize the increase in fragmentation. For a fractional request, it tries
// one GPU for each distinct amount of free capacity. Whole GPUs are interchangeable.
func (f *fgd) descend(machine int, t *Task) gradient {
	r, m := &f.cluster.capacities[machine], &f.cluster.machines[machine]
	g := gradient{version: r.changes + 1, fits: f.cluster.fits(machine, t)}
	if !g.fits {
		return g
	}
	b := &f.before[machine]
	if b.version != g.version {
		*b = gradient{version: g.version, score: f.fragmentation(m.model, r)}
	}
	cpu, memory, gpu, _ := f.cluster.utilization(machine, t)
	g.full = cpu + memory + gpu
	first := true
	try := func(gpus uint64) {
		f.scratch = capacity{cpu: r.cpu, memory: r.memory, sum: r.sum, gpus: append(f.scratch.gpus[:0], r.gpus...)}
		f.scratch.reserve(gpus, t, 1)
		if s := b.score - f.fragmentation(m.model, &f.scratch); first || s > g.score {
			first = false
			g.score = s
			g.gpus = gpus
		}
	}
	if t.GPUs != 1 || t.Share == wholeGPU {
		try(r.bestFitGPUs(t))
		return g
	}
	for i, left := range r.gpus {
		if left >= int16(t.Share) && slices.Index(r.gpus, left) == i {
			try(1 << i)
		}
	}
	return g
}
