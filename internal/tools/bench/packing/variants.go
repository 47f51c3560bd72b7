package packing

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

// Vary returns a modified copy of a trace, as the FGD paper does, to check that results hold for more than one trace.
// names is a comma-separated list of variants, applied from left to right:
//
//	gpushareN   tasks that share a GPU request N% of all GPUs
//	multigpuN   tasks with several GPUs request N% of all GPUs
//	gpuspecN    N% of the tasks with GPUs require one or two models, in proportion to the cluster's GPUs
//	cpuN        N% of the tasks without GPUs
//	nodesN      N% of the nodes
//	gpunodes    only nodes with GPUs
//	shuffled    tasks arrive in random order
func Vary(t *Trace, names string, seed uint64) (*Trace, error) {
	for name := range strings.SplitSeq(names, ",") {
		if name == "" {
			continue
		}
		word := strings.TrimRight(name, "0123456789")
		percent, _ := strconv.Atoi(name[len(word):])
		part, r := float64(percent)/100, newRand(seed, name)
		n := &Trace{Machines: slices.Clone(t.Machines), Tasks: slices.Clone(t.Tasks)}
		switch word {
		case "gpushare":
			n.Tasks = resample(t, r, part, func(k *Task) bool { return k.Share < wholeGPU })
		case "multigpu":
			n.Tasks = resample(t, r, part, func(k *Task) bool { return k.GPUs > 1 })
		case "gpuspec":
			requireModels(n, r, part)
		case "cpu":
			n.Tasks = repeat(t.Tasks, r, part, func(k *Task) bool { return k.GPUs == 0 })
		case "nodes":
			n.Machines = slices.DeleteFunc(n.Machines, func(Machine) bool { return r.Float64() >= part })
		case "gpunodes":
			n.Machines = slices.DeleteFunc(n.Machines, func(m Machine) bool { return m.GPUs == 0 })
		case "shuffled":
			shuffle(n.Tasks, r)
		default:
			return nil, fmt.Errorf("unknown variant %q: must be gpushareN, multigpuN, gpuspecN, cpuN, nodesN (N in percent), gpunodes or shuffled", name)
		}
		if err := n.finish(); err != nil {
			return nil, err
		}
		t = n
	}
	return t, nil
}

// shuffle randomly reorders the tasks while preserving their durations.
func shuffle(tasks []Task, r *rand.Rand) {
	r.Shuffle(len(tasks), func(i, j int) { tasks[i], tasks[j] = tasks[j], tasks[i] })
	for i := range tasks {
		k := &tasks[i]
		duration := k.duration()
		k.Created, k.Deleted = float64(i), float64(i)+duration
	}
}

// resample replaces the GPU tasks with random ones from the trace, so that tasks matching the predicate account for the
// given fraction of GPU demand.
func resample(t *Trace, r *rand.Rand, part float64, chosen func(*Task) bool) []Task {
	var tasks, in, out []Task
	sum := int64(0)
	for _, k := range t.Tasks {
		sum += k.gpu()
		switch {
		case k.GPUs == 0:
			tasks = append(tasks, k)
		case chosen(&k):
			in = append(in, k)
		default:
			out = append(out, k)
		}
	}
	draw := func(from []Task, want float64) {
		for have := 0.0; have < want && len(from) > 0; {
			k := from[r.IntN(len(from))]
			tasks = append(tasks, k)
			have += float64(k.gpu())
		}
	}
	draw(in, part*float64(sum))
	draw(out, (1-part)*float64(sum))
	shuffle(tasks, r)
	return tasks
}

// repeat scales the number of matching tasks by the given factor.
func repeat(from []Task, r *rand.Rand, times float64, chosen func(*Task) bool) []Task {
	var tasks, in []Task
	for _, k := range from {
		if chosen(&k) {
			in = append(in, k)
		} else {
			tasks = append(tasks, k)
		}
	}
	for i := range int(times * float64(len(in))) {
		if i < len(in) {
			tasks = append(tasks, in[i])
		} else {
			tasks = append(tasks, in[r.IntN(len(in))])
		}
	}
	shuffle(tasks, r)
	return tasks
}

// requireModels makes the given fraction of GPU tasks require a specific GPU model. A third of these tasks accept
// either of two models.
func requireModels(t *Trace, r *rand.Rand, part float64) {
	var models []string
	for i := range t.Machines {
		for range t.Machines[i].GPUs {
			models = append(models, t.Machines[i].Model)
		}
	}
	for i := range t.Tasks {
		k := &t.Tasks[i]
		if k.GPUs == 0 || len(models) == 0 || r.Float64() >= part {
			continue
		}
		k.Models = []string{models[r.IntN(len(models))]}
		if r.IntN(3) == 0 {
			k.Models = append(k.Models, models[r.IntN(len(models))])
		}
	}
}
