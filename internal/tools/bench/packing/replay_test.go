package packing

import (
	"context"
	"math"
	"strings"
	"testing"
)

// fixed places each task at a predetermined location.
type fixed struct {
	spots   []placement // a negative machine refuses the task
	removed []int
}

func (f *fixed) place(n int, _ *Task) (placement, bool) { return f.spots[n], f.spots[n].machine >= 0 }
func (f *fixed) remove(n int)                           { f.removed = append(f.removed, n) }

func TestReplay(t *testing.T) {
	c, trace := testCluster(t, "1000 1000 1", "1000 1000 1", "1000 1000 0")
	trace.Tasks = []Task{*task(100, 10, 1, 600), *task(100, 10, 1, 600), *task(100, 10, 1, 800)}
	refused := placement{machine: -1}
	f := &fixed{spots: []placement{{0, 1}, {1, 1}, refused, {0, 1}}}
	// The first task ends before the fourth arrives. The third is rejected, because the 800 free units are split across
	// two GPUs.
	order := []arrival{{0, 0, 3}, {1, 1, math.Inf(1)}, {2, 2, math.Inf(1)}, {2, 3, math.Inf(1)}}
	o, err := replay(context.Background(), c, trace, f, order)
	if err != nil {
		t.Fatal(err)
	}
	if o.refused != 1 || o.stranded != 1 || o.missed != 0 || o.untouched != 1 {
		t.Errorf("%d refused, %d stranded, %d missed, %d untouched; want 1, 1, 0, 1", o.refused,
			o.stranded, o.missed, o.untouched)
	}
	if o.requested != (usage{400, 40, 2800}) || o.placed != (usage{300, 30, 2000}) ||
		c.free != (usage{2800, 2980, 600}) {
		t.Errorf("asked %v, placed %v, left %v", o.requested, o.placed, c.free)
	}
	if o.mean.GPU != (1200+1400)/2 {
		t.Errorf("average use of GPUs in the second half: %d thousandths, want 1300", o.mean.GPU)
	}
	if len(f.removed) != 1 || f.removed[0] != 0 {
		t.Errorf("removed arrivals: %v", f.removed)
	}
}

func TestReplayInvalidPlacement(t *testing.T) {
	for name, f := range map[string]*fixed{
		"a full GPU":      {spots: []placement{{0, 1}, {0, 1}}},
		"no such machine": {spots: []placement{{7, 1}, {0, 1}}},
		"no such GPU":     {spots: []placement{{0, 2}, {0, 1}}},
		"too few GPUs":    {spots: []placement{{0, 0}, {0, 1}}},
		"too many GPUs":   {spots: []placement{{1, 3}, {0, 1}}},
	} {
		c, trace := testCluster(t, "1000 1000 1", "1000 1000 2")
		trace.Tasks = []Task{*task(100, 10, 1, 600), *task(100, 10, 1, 600)}
		_, err := replay(context.Background(), c, trace, f, []arrival{{0, 0, math.Inf(1)}, {1, 1, math.Inf(1)}})
		if err == nil || !strings.Contains(err.Error(), "does not fit on node") {
			t.Errorf("%s: the error is %v", name, err)
		}
	}
	c, trace := testCluster(t, "1000 1000 1")
	trace.Tasks = []Task{*task(100, 10, 1, 600)}
	o, err := replay(context.Background(), c, trace, &fixed{spots: []placement{{machine: -1}}},
		[]arrival{{0, 0, math.Inf(1)}})
	if err != nil || o.missed != 1 {
		t.Errorf("a refusal despite enough room: %d missed, %v", o.missed, err)
	}
}

func TestArrivals(t *testing.T) {
	trace := synthetic(1)
	total := newCluster(trace.Machines).total.GPU
	order := arrivals(trace, pressure, 7)
	requested := int64(0)
	for i, a := range order {
		if i < len(trace.Tasks) && a.task != i {
			t.Fatalf("arrival %d is task %d, but the tasks of the trace must come first", i, a.task)
		}
		requested += trace.Tasks[a.task].gpu()
	}
	if part := float64(requested) / float64(total); part < pressure || part > pressure+0.05 {
		t.Errorf("the arrivals need %.2f times the GPUs, want %.2f", part, pressure)
	}
	for name, edit := range map[string]func(*Trace){
		"tasks without GPUs": func(t *Trace) {
			for i := range t.Tasks {
				t.Tasks[i].GPUs = 0
			}
		},
		"machines without GPUs": func(t *Trace) {
			for i := range t.Machines {
				t.Machines[i].GPUs = 0
			}
		},
	} {
		trace := synthetic(1)
		edit(trace)
		requested, have := int64(0), newCluster(trace.Machines).total.CPU
		for _, a := range arrivals(trace, pressure, 7) {
			requested += trace.Tasks[a.task].CPU
		}
		if part := float64(requested) / float64(have); part < pressure || part > pressure+0.05 {
			t.Errorf("%s: the arrivals need %.2f times the CPU, want %.2f", name, part, pressure)
		}
	}
}

func TestDeparting(t *testing.T) {
	trace := synthetic(2)
	order := withLifetimes(trace, 3)
	present, last := int64(0), order[len(order)-1].at
	for i, a := range order {
		if a.end != a.at+trace.Tasks[a.task].duration() || (i > 0 && a.at <= order[i-1].at) {
			t.Fatalf("arrival %d starts at %v and ends at %v", i, a.at, a.end)
		}
		if a.end > last {
			present += trace.Tasks[a.task].gpu()
		}
	}
	part := float64(present) / float64(newCluster(trace.Machines).total.GPU)
	if part < pressure-0.05 || part > pressure+0.05 {
		t.Errorf("the tasks present at the end need %.2f times the GPUs, want %.2f", part, pressure)
	}
}

func TestVary(t *testing.T) {
	trace := synthetic(1)
	parts := func(v *Trace) (shared, several, named float64) {
		var gpu, share, many, tasks, specified float64
		for i := range v.Tasks {
			k := &v.Tasks[i]
			gpu += float64(k.gpu())
			if k.GPUs > 0 {
				tasks++
			}
			if k.GPUs > 0 && k.Share < wholeGPU {
				share += float64(k.gpu())
			}
			if k.GPUs > 1 {
				many += float64(k.gpu())
			}
			if len(k.Models) > 0 {
				specified++
			}
		}
		return share / gpu, many / gpu, specified / tasks
	}
	for name, want := range map[string][3]float64{"gpushare100": {1, 0, 0}, "multigpu50": {-1, 0.5, 0},
		"gpuspec33": {-1, -1, 0.33}, "gpushare40,gpuspec10": {0.4, -1, 0.1}} {
		v, err := Vary(trace, name, 1)
		if err != nil {
			t.Fatal(err)
		}
		a, b, c := parts(v)
		for i, got := range []float64{a, b, c} {
			if want[i] >= 0 && math.Abs(got-want[i]) > 0.05 {
				t.Errorf("%s: part %d is %.2f, want %.2f", name, i, got, want[i])
			}
		}
	}
	cpu, _ := Vary(trace, "cpu250", 1)
	count := func(v *Trace) (n int) {
		for i := range v.Tasks {
			if v.Tasks[i].GPUs == 0 {
				n++
			}
		}
		return n
	}
	if got, want := count(cpu), int(2.5*float64(count(trace))); got != want {
		t.Errorf("cpu250 has %d tasks without GPUs, want %d", got, want)
	}
	few, _ := Vary(trace, "gpunodes,nodes50,shuffled", 1)
	if n := len(few.Machines); n < 15 || n > 40 || few.Tasks[0].Name == trace.Tasks[0].Name {
		t.Errorf("gpunodes,nodes50,shuffled has %d machines and begins with %s", n, few.Tasks[0].Name)
	}
	if again, _ := Vary(trace, "gpunodes,nodes50,shuffled", 1); again.Tasks[0].Name != few.Tasks[0].Name {
		t.Error("the same seed gives different variants")
	}
	if _, err := Vary(trace, "gpusharing40", 1); err == nil {
		t.Error("accepted an unknown variant")
	}
}
