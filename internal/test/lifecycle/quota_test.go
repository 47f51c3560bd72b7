package lifecycle

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"cube/api"
	"cube/fsm"
)

// TestAnyLifeWithQuota is like TestAnyLife, with a small quota that changes now and then. Once the quota is removed,
// all jobs must reach their desired state.
func TestAnyLifeWithQuota(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		w.runWithoutFaults(3, time.Second)
		w.begin()
		w.runWithoutFaults(10, time.Minute)
		for n := range rapid.IntRange(0, 40).Draw(t, "steps") {
			if n%8 == 0 {
				w.setQuota(int64(1 + w.pick("quota", 12)))
			}
			w.step(n + 1)
			w.progress()
		}
		w.setQuota(api.Unlimited)
		w.converge()
	})
}

func (w *world) setQuota(instances int64) {
	w.note("the quota is set to %d instances", instances)
	w.log = append(w.log,
		entry{body: &fsm.SetQuota{Namespace: api.DefaultNamespace, Change: api.Quota{Instances: &instances}}})
	w.settle()
}
