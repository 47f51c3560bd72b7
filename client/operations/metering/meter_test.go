package metering

import (
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/fake"
)

// measured starts an instance that uses the given CPU (in thousandths of a core) and memory (in MiB).
func measured(t *testing.T, d driver.Driver, n uint32, cpu, memory int) meterTarget {
	t.Helper()
	h, _, err := d.Start(t.Context(), &driver.Config{
		Key: driver.Key{Allocation: api.MakeID(0, n)}, Options: map[string]any{"use_cpu": cpu, "use_memory": memory},
	}, func(string) {})
	if err != nil {
		t.Fatal(err)
	}
	return meterTarget{Driver: d, Handle: h}
}

func TestMeasure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := fake.NewEngine().Driver(driver.Owner{ClusterID: "c", NodeID: "n"})
		one, two := measured(t, d, 1, 250, 40), measured(t, d, 2, 0, 3)
		time.Sleep(time.Hour)
		var m meter
		for _, c := range []struct {
			what    string
			after   time.Duration
			targets []meterTarget
			takes   time.Duration
		}{
			{"first request waits for two samples", 0, []meterTarget{one, two}, minSample},
			{"concurrent request shares the result", 0, []meterTarget{one}, 0},
			{"repeated request is immediate", 2 * time.Second, []meterTarget{one, two}, 0},
			{"stale samples are discarded", maxSample + time.Second, []meterTarget{one}, minSample},
			{"no targets", 0, nil, 0},
		} {
			time.Sleep(c.after)
			start := time.Now()
			got := m.measure(t.Context(), c.targets)
			if took := time.Since(start); took != c.takes {
				t.Errorf("%s: it took %v, want %v", c.what, took, c.takes)
			}
			if len(got) != len(c.targets) {
				t.Fatalf("%s: got %+v", c.what, got)
			}
			for i, want := range []api.Usage{{CPU: 250, Memory: 40}, {CPU: 0, Memory: 3}}[:len(got)] {
				if got[i].ID != c.targets[i].Handle.Key.Allocation || got[i].CPU != want.CPU ||
					got[i].Memory != want.Memory {
					t.Errorf("%s: got %+v, want %+v", c.what, got[i], want)
				}
			}
		}
	})
}

func TestMeasureLeavesOutStoppedInstances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := fake.NewEngine().Driver(driver.Owner{ClusterID: "c", NodeID: "n"})
		one, two := measured(t, d, 1, 250, 40), measured(t, d, 2, 0, 3)
		var m meter
		m.measure(t.Context(), []meterTarget{one, two})
		if _, err := d.Stop(t.Context(), two.Handle, "SIGTERM", 0); err != nil {
			t.Fatal(err)
		}
		time.Sleep(maxSample + time.Second)
		if got := m.measure(t.Context(), []meterTarget{one, two}); len(got) != 1 ||
			got[0].ID != one.Handle.Key.Allocation {
			t.Errorf("got %+v", got)
		}
		if len(m.last) != 1 {
			t.Errorf("%d samples are kept, want 1", len(m.last))
		}
	})
}
