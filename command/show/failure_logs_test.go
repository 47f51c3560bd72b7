package show

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
)

func TestOutputIsIndented(t *testing.T) {
	if got, want := excerptText([]string{"  -listen address", "\taddress \x1b[1mto \x1b[2Jserve"}, 5, ""),
		"      -listen address\n        address to \\x1b[2Jserve\n"; got != want {
		t.Errorf("%q", got)
	}
}

// If several instances of a task are failing, only the newest is shown.
func TestNewestFailing(t *testing.T) {
	now := time.Now()
	at := func(task string, slot int, index uint64, phase api.Phase) *api.Allocation {
		return &api.Allocation{Name: fmt.Sprintf("%s[%d]#%d", task, slot, index), Task: task, Slot: slot,
			CreateIndex: index, Phase: phase, StartedAt: now}
	}
	for name, c := range map[string]struct {
		allocs []*api.Allocation
		shown  string
		more   int
	}{
		"none":     {nil, "", 0},
		"all well": {[]*api.Allocation{at("web", 0, 1, api.PhaseRunning)}, "", 0},
		"newest of a task": {[]*api.Allocation{at("web", 0, 1, api.PhaseFailed), at("web", 1, 9, api.PhaseFailed),
			at("web", 2, 4, api.PhaseFailed)}, "web[1]#9", 2},
		"one of each": {[]*api.Allocation{at("db", 0, 1, api.PhaseFailed), at("web", 0, 2, api.PhaseFailed)},
			"db[0]#1 web[0]#2", 0},
		"predecessor": {[]*api.Allocation{at("web", 0, 5, api.PhasePending),
			at("web", 0, 3, api.PhaseFailed), at("web", 0, 1, api.PhaseFailed)}, "web[0]#3", 0},
		"predecessor of the old": {[]*api.Allocation{at("web", 0, 5, api.PhasePending),
			at("web", 0, 3, api.PhaseComplete), at("web", 0, 1, api.PhaseFailed)}, "", 0},
		"at most three": {[]*api.Allocation{at("a", 0, 1, api.PhaseFailed), at("b", 0, 1, api.PhaseFailed),
			at("c", 0, 1, api.PhaseFailed), at("d", 0, 1, api.PhaseFailed)},
			"a[0]#1 b[0]#1 c[0]#1", 1},
	} {
		t.Run(name, func(t *testing.T) {
			shown, more := NewestFailing(c.allocs, now)
			var names []string
			for _, a := range shown {
				names = append(names, a.Name)
			}
			if got := strings.Join(names, " "); got != c.shown || more != c.more {
				t.Errorf("%q and %d more, want %q and %d", got, more, c.shown, c.more)
			}
		})
	}
}
