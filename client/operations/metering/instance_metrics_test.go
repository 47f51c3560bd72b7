package metering

import (
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
)

func meteredIn(slot uint32, id api.ID, restarts uint32) meteredInstance {
	return meteredInstance{id: id, name: SlotName{"web", "web", slot}, restarts: restarts,
		targets: []meterTarget{{Handle: driver.Handle{Key: driver.Key{Allocation: id, Restarts: restarts}}}}}
}

func TestSlotCountersNeverDecrease(t *testing.T) {
	var totals slotTotals
	old, canary, restarted := meteredIn(0, 1, 0), meteredIn(0, 2, 0), meteredIn(0, 2, 1)
	for _, step := range []struct {
		what       string
		instances  []meteredInstance
		seconds    []time.Duration // each instance's CPU time; missing if the driver fails
		cpu        time.Duration
		restarts   int64
		incomplete bool
	}{
		{"one instance", []meteredInstance{old}, []time.Duration{100}, 100, 0, false},
		{"a canary shares the slot", []meteredInstance{old, canary}, []time.Duration{101, 5}, 106, 0, false},
		{"the old instance ends", []meteredInstance{canary}, []time.Duration{6}, 107, 0, false},
		{"the driver fails", []meteredInstance{canary}, nil, 107, 0, true},
		{"the driver recovers", []meteredInstance{canary}, []time.Duration{8}, 109, 0, false},
		{"the instance restarts", []meteredInstance{restarted}, []time.Duration{1}, 110, 1, false},
		{"the instance is replaced", []meteredInstance{meteredIn(0, 3, 0)}, []time.Duration{2}, 112, 1, false},
	} {
		usage := map[driver.Key]driver.Usage{}
		for i, seconds := range step.seconds {
			usage[step.instances[i].targets[0].Handle.Key] = driver.Usage{CPU: seconds * time.Second}
		}
		totals.update(step.instances, usage)
		want := InstanceMetrics{SlotName: old.name, CPU: step.cpu * time.Second, Restarts: step.restarts,
			Incomplete: step.incomplete}
		if len(totals.slots) != 1 || totals.slots[0] != want {
			t.Errorf("%s: got %+v, want %+v", step.what, totals.slots, want)
		}
	}
	totals.update(nil, nil)
	if len(totals.slots)+len(totals.cpu)+len(totals.restarts) > 0 {
		t.Errorf("a slot without instances is remembered: %v, %v, %v", totals.slots, totals.cpu, totals.restarts)
	}
}

func TestSlotsBeyondTheLimitAreSummed(t *testing.T) {
	var totals slotTotals
	var instances []meteredInstance
	for slot := range uint32(maxInstanceMetrics + 7) {
		instances = append(instances, meteredIn(slot, api.ID(slot+1), 1))
	}
	instances[len(instances)-1].name.Job = "zoo:web"
	totals.update(instances, nil)
	if last := totals.slots[len(totals.slots)-1]; last.Job != "zoo:web" {
		t.Errorf("the only slot of a namespace was summed; the last one is %+v", last)
	}
	if other := totals.slots[0]; len(totals.slots) != maxInstanceMetrics+1 || other.Job != "" || other.Restarts != 7 {
		t.Errorf("got %d slots, beginning with %+v", len(totals.slots), other)
	}
}
