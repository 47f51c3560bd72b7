package model

import (
	"testing"

	"cube/api"
)

// TestProgressIsAnOrder checks that ProgressLess is a strict order for small values, and that nothing comes after a
// terminal phase.
func TestProgressIsAnOrder(t *testing.T) {
	type progress struct {
		r uint32
		p api.Phase
	}
	var all []progress
	for r := range uint32(3) {
		for p := api.PhasePending; p <= api.PhaseLost; p++ {
			all = append(all, progress{r, p})
		}
	}
	less := func(a, b progress) bool { return ProgressLess(a.r, a.p, b.r, b.p) }
	for _, a := range all {
		for _, b := range all {
			if less(a, b) && less(b, a) {
				t.Errorf("%v and %v are each less than the other", a, b)
			}
			if a.p.Terminal() && less(a, b) {
				t.Errorf("%v follows the end %v", b, a)
			}
			for _, c := range all {
				if less(a, b) && less(b, c) && !less(a, c) {
					t.Errorf("%v < %v < %v, but not %v < %v", a, b, c, a, c)
				}
			}
		}
	}
}
