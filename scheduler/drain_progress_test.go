package scheduler

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"cube/api"
)

// progress returns the drain progress for slots that are described by letters:
//
//	.  the slot is not involved
//	L  a healthy instance has to leave
//	i  an unhealthy instance has to leave
//	t  an instance has to leave, but its last replacement missed the health deadline
//	M  the replacement is starting
//	o  the instance is not healthy yet
//	f  the instance has failed
func progress(slots string) (p drainProgress) {
	lists := map[rune]*[]int{'L': &p.healthy, 'i': &p.unhealthy, 't': &p.last, 'M': &p.moving, 'o': &p.pending,
		'f': &p.failed}
	for i, letter := range slots {
		if list := lists[letter]; list != nil {
			*list = append(*list, i)
		}
	}
	return p
}

func nextOf(slots string, m api.Migrate) []int {
	p := progress(slots)
	return p.next(m)
}

func TestDrainPace(t *testing.T) {
	for _, c := range []struct {
		slots string
		max   int
		order string
		want  []int
	}{
		{"", 1, api.OrderStartFirst, nil},
		{"....", 3, api.OrderStartFirst, nil},
		{".L.L", 1, api.OrderStartFirst, []int{1}},
		{".L.L", 2, api.OrderStartFirst, []int{1, 3}},
		{"ML.L", 2, api.OrderStartFirst, []int{1}},
		{"ML.L", 1, api.OrderStartFirst, nil},
		{"oL.L", 1, api.OrderStartFirst, nil},
		{"fL.L", 1, api.OrderStartFirst, []int{1}},
		{"fL.L", 1, api.OrderStopFirst, nil},
		{"fL.L", 2, api.OrderStopFirst, []int{1}},
		{"Li", 1, api.OrderStartFirst, []int{1}},
		{"Li", 2, api.OrderStartFirst, []int{1, 0}},
		{"Liii", 2, api.OrderStopFirst, []int{1, 2}},
		{"Liii", 3, api.OrderStopFirst, []int{1, 2, 3}},
		{"LLLLL", 3, api.OrderStopFirst, []int{0, 1, 2}},
		{"LL", 0, "", []int{0}},
		{"tL.L", 1, api.OrderStartFirst, []int{1}},
		{"tL.L", 3, api.OrderStartFirst, []int{1, 3, 0}},
		{"tt.i", 2, api.OrderStartFirst, []int{3, 0}},
		{"Mt", 1, api.OrderStartFirst, nil},
		{"ft", 1, api.OrderStartFirst, []int{1}},
		{"ft", 1, api.OrderStopFirst, nil},
	} {
		if got := nextOf(c.slots, api.Migrate{MaxParallel: c.max, Order: c.order}); !slices.Equal(got, c.want) {
			t.Errorf("%q, at most %d, %s: %v, want %v", c.slots, c.max, c.order, got, c.want)
		}
	}
}

// TestDrainRespectsMaxParallel simulates complete drains while instances become unhealthy and fail at random. At most
// max_parallel instances may move at once. With stop-first, unhealthy instances also count toward that limit. Every
// instance that can move must eventually do so.
func TestDrainRespectsMaxParallel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := api.Migrate{MaxParallel: rapid.IntRange(1, 4).Draw(t, "max"),
			Order: rapid.SampledFrom([]string{api.OrderStartFirst, api.OrderStopFirst}).Draw(t, "order")}
		slots := []byte(rapid.StringMatching("[.Liot]{0,12}").Draw(t, "slots"))
		count := func(letters string) (n int) {
			for _, s := range slots {
				n += strings.Count(letters, string(s))
			}
			return n
		}
		step := func(calm bool) {
			for _, i := range nextOf(string(slots), m) {
				if !strings.Contains("Lit", string(slots[i])) {
					t.Fatalf("slot %d of %s must not move", i, slots)
				}
				if m.Order == api.OrderStopFirst && slots[i] != 'i' && count(".Lt") <= len(slots)-m.MaxParallel {
					t.Fatalf("slot %d of %s stops, although only %d of %d are healthy", i, slots, count(".Lt"),
						len(slots))
				}
				slots[i] = 'M'
			}
			if n := count("M"); n > m.MaxParallel {
				t.Fatalf("%d slots are moving in %s, want at most %d", n, slots, m.MaxParallel)
			}
			for i, s := range slots {
				slots[i] = become(t, s, i, calm)
			}
		}
		for range rapid.IntRange(0, 20).Draw(t, "rounds") {
			step(false)
		}
		for range 2*len(slots) + 2 {
			step(true)
		}
		if n := count("LitM"); n > 0 {
			t.Fatalf("%d instances have not moved: %s", n, slots)
		}
	})
}

// become draws the next state of a slot. If calm is set, starting instances become healthy.
func become(t *rapid.T, s byte, slot int, calm bool) byte {
	choices := map[byte]string{'.': "..o", 'L': "LLi", 'i': "iLi", 't': "tti", 'M': "MM.Lt", 'o': "o."}[s]
	if calm {
		choices = map[byte]string{'.': ".", 'L': "L", 'i': "i", 't': "t", 'M': ".", 'o': "."}[s]
	}
	if len(choices) == 1 {
		return choices[0]
	}
	return choices[rapid.IntRange(0, len(choices)-1).Draw(t, fmt.Sprint("slot ", slot))]
}
