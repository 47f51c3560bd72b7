package packing

import (
	"fmt"
	"strings"
	"testing"
)

// testCluster returns a cluster of machines, each written as "CPU MEMORY GPUS".
func testCluster(t *testing.T, machines ...string) (*cluster, *Trace) {
	t.Helper()
	trace := &Trace{}
	for i, text := range machines {
		m := Machine{Name: fmt.Sprint(i), Model: "M"}
		if _, err := fmt.Sscan(text, &m.CPU, &m.Memory, &m.GPUs); err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		trace.Machines = append(trace.Machines, m)
	}
	if err := trace.finish(); err != nil {
		t.Fatal(err)
	}
	return newCluster(trace.Machines), trace
}

// use places a task on the given GPUs of a machine.
func use(t *testing.T, c *cluster, machine int, gpus uint64, cpu, memory int64, share int) {
	t.Helper()
	k := Task{CPU: cpu, Memory: memory, Share: share, models: anyModel}
	for rest := gpus; rest != 0; rest &= rest - 1 {
		k.GPUs++
	}
	s := placement{machine, gpus}
	if !c.valid(s, &k) {
		t.Fatalf("%+v does not fit on machine %d", k, machine)
	}
	c.change(s, &k, 1)
}

func task(cpu, memory int64, gpus, share int) *Task {
	return &Task{CPU: cpu, Memory: memory, GPUs: gpus, Share: share, models: anyModel}
}

// placesOf places a task many times and returns all results, to expose random choices.
func placesOf(t *testing.T, a algorithm, k *Task) string {
	t.Helper()
	seen := map[placement]bool{}
	for i := range 64 {
		s, ok := a.place(i, k)
		if !ok {
			return "nowhere"
		}
		seen[s] = true
	}
	var all []string
	for m := range 16 {
		for gpus := range uint64(16) {
			if seen[placement{m, gpus}] {
				all = append(all, fmt.Sprintf("%d:%04b", m, gpus))
			}
		}
	}
	return strings.Join(all, " ")
}

func TestRankedAlgorithms(t *testing.T) {
	// Machine 0 is empty. Machine 1 is half full, with a GPU in use. Machine 2 has a lot of CPU. Machine 3 has no GPUs.
	c, _ := testCluster(t, "1000 1000 2", "1000 1000 2", "4000 1000 2", "1000 1000 0")
	use(t, c, 1, 0b01, 500, 500, 600)
	for _, a := range []struct {
		name  string
		score func(int, *Task) float64
		task  *Task
		want  string
	}{
		{"least allocated", c.leastAllocated, task(100, 100, 1, 500), "2:0001"},
		{"most allocated", c.mostAllocated, task(100, 100, 1, 300), "1:0001"},
		{"most allocated", c.mostAllocated, task(100, 100, 1, 500), "1:0010"}, // the other GPU has only 400 left
		{"dot product", c.dotProduct, task(100, 100, 1, 500), "1:0010"},       // the machine with the least room
		{"dot product", c.dotProduct, task(0, 0, 2, wholeGPU), "0:0011 2:0011"},
		{"any", func(int, *Task) float64 { return 0 }, task(100, 100, 0, 0), "0:0000 1:0000 2:0000 3:0000"},
		{"any", func(int, *Task) float64 { return 0 }, task(2000, 100, 0, 0), "2:0000"},
		{"any", func(int, *Task) float64 { return 0 }, task(100, 100, 3, wholeGPU), "nowhere"},
	} {
		if got := placesOf(t, &ranked{c, newRand(1, "test"), a.score}, a.task); got != a.want {
			t.Errorf("%s puts %+v on %s, want %s", a.name, *a.task, got, a.want)
		}
	}
}

func TestGPUModels(t *testing.T) {
	trace := &Trace{Machines: []Machine{{CPU: 10, GPUs: 1, Model: "A"},
		{CPU: 10, GPUs: 1, Model: "B"}, {CPU: 10, GPUs: 1}},
		Tasks: []Task{{GPUs: 1, Share: wholeGPU, Models: []string{"B", "C"}}, {GPUs: 1, Share: wholeGPU}}}
	if err := trace.finish(); err != nil {
		t.Fatal(err)
	}
	c := newCluster(trace.Machines)
	any := &ranked{c, newRand(1, "test"), func(int, *Task) float64 { return 0 }}
	if got := placesOf(t, any, &trace.Tasks[0]); got != "1:0001" {
		t.Errorf("a task for models B and C goes to %s", got)
	}
	if got := placesOf(t, any, &trace.Tasks[1]); got != "0:0001 1:0001 2:0001" {
		t.Errorf("a task for any model goes to %s", got)
	}
	use(t, c, 1, 1, 0, 0, 500)
	if c.fitsInTotal(&trace.Tasks[0]) || !c.fitsInTotal(&trace.Tasks[1]) {
		t.Error("fitsInTotal must only count GPUs of the allowed models")
	}
	// Cube expresses the same as a constraint.
	if s, ok := newCube(newCluster(trace.Machines), "binpack").place(0, &trace.Tasks[0]); !ok || s.machine != 1 {
		t.Errorf("Cube puts a task for models B and C on %d (%v)", s.machine, ok)
	}
}

func TestSwarm(t *testing.T) {
	c, _ := testCluster(t, "1000 1000 0", "100 100 0")
	s := newSwarm(c, newRand(1, "test"))
	on := [2]int{}
	for i := range 10 {
		to, ok := s.place(i, task(1, 1, 0, 0))
		if !ok {
			t.Fatal("refused")
		}
		on[to.machine]++
	}
	if on != [2]int{5, 5} {
		t.Errorf("10 small tasks on a large and a small machine: %v, want an even spread", on)
	}
	for i := range 10 {
		if s.on[i] == 1 {
			s.remove(i)
		}
	}
	if to, _ := s.place(10, task(1, 1, 0, 0)); to.machine != 1 {
		t.Error("completed tasks still count")
	}
}

func TestNomad(t *testing.T) {
	machines := make([]string, 1000)
	for i := range machines {
		machines[i] = "1000 1000 0"
	}
	c, _ := testCluster(t, machines...)
	use(t, c, 7, 0, 600, 600, 0) // the best fit
	n := newNomad(c, newRand(1, "test"))
	best := 0
	for i := range 2000 {
		if s, ok := n.place(i, task(10, 10, 0, 0)); ok && s.machine == 7 {
			best++
		}
	}
	if best < 5 || best > 50 { // sampling 10 of 1,000 machines finds it 1% of the time
		t.Errorf("the best of 1,000 machines was found %d times in 2,000, want about 20", best)
	}

	few, _ := testCluster(t, "1000 1000 0", "1000 1000 0", "1000 1000 0")
	use(t, few, 1, 0, 500, 500, 0)
	// Nomad compares two of the three machines. The machine in use wins if it is one of them.
	if got := placesOf(t, newNomad(few, newRand(1, "test")), task(10, 10, 0, 0)); got != "0:0000 1:0000 2:0000" {
		t.Errorf("with three machines, it chose %s", got)
	}
	// A task without requirements scores 0 on an empty machine. Such machines are skipped while there are others.
	if got := placesOf(t, newNomad(few, newRand(1, "test")), task(0, 0, 0, 0)); got != "1:0000" {
		t.Errorf("did not skip machines with a score of zero: %s", got)
	}
	empty, _ := testCluster(t, "1000 1000 0", "1000 1000 0")
	if got := placesOf(t, newNomad(empty, newRand(1, "test")), task(0, 0, 0, 0)); got == "nowhere" {
		t.Error("skipped machines are not used when there are no others")
	}
}

func TestFragmentation(t *testing.T) {
	c, trace := testCluster(t, "1000 1000 2")
	use(t, c, 0, 0b01, 400, 0, 500) // free: 500 on one GPU, 1000 on the other, and 600 CPU
	trace.Tasks = []Task{*task(100, 0, 1, 600), *task(100, 0, 1, 300), *task(700, 0, 1, 300), *task(100, 0, 0, 0)}
	if err := trace.finish(); err != nil {
		t.Fatal(err)
	}
	f := newFGD(c, trace, nil)
	// Of the 1,500 free GPU units, the first task can use 1,000 and the second can use all of them. The third needs
	// more CPU than is free, and the fourth uses no GPU.
	if got, want := f.fragmentation(c.machines[0].model, &c.capacities[0]), (500+0+1500+1500)/4.0; got != want {
		t.Errorf("the fragmentation is %v, want %v", got, want)
	}
	if got := f.fragmentation(1<<5, &c.capacities[0]); got != 1500-0.25*1000-0.25*1500 {
		t.Errorf("fragmentation for any model: %v", got)
	}
}

func TestFGD(t *testing.T) {
	c, trace := testCluster(t, "1000 1000 2", "1000 1000 2")
	use(t, c, 0, 0b10, 0, 0, 700)
	trace.Tasks = []Task{*task(10, 0, 1, 300), *task(10, 0, 1, wholeGPU), *task(900, 0, 0, 0)}
	if err := trace.finish(); err != nil {
		t.Fatal(err)
	}
	f := newFGD(c, trace, nil)
	if got := placesOf(t, f, &trace.Tasks[0]); got != "0:0010" {
		t.Errorf("a task for part of a GPU goes to %s instead of the GPU that no other task can use", got)
	}
	if got := placesOf(t, f, &trace.Tasks[1]); got != "0:0001" && got != "1:0001" {
		t.Errorf("a task for a whole GPU goes to %s", got)
	}
	// This task uses most of the CPU of a machine. It should go where it strands the fewest GPUs.
	use(t, c, 0, 0b01, 0, 0, wholeGPU)
	if got := placesOf(t, f, &trace.Tasks[2]); got != "0:0000" {
		t.Errorf("a CPU-heavy task goes to %s", got)
	}
}

func TestChoose(t *testing.T) {
	all, err := choose("")
	if err != nil || all[0].name != cubeAlgorithm {
		t.Fatalf("all algorithms: %v, %v", all, err)
	}
	some, err := choose("fgd,cube:spread")
	if err != nil || len(some) != 2 || some[1].name != "cube:spread" {
		t.Errorf("two algorithms: %v, %v", some, err)
	}
	if _, err := choose("fgd,best"); err == nil || !strings.Contains(err.Error(), `"best"`) {
		t.Errorf("unknown algorithm: %v", err)
	}
}
