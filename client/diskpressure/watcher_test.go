package diskpressure

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"cube/api"

	"cube/internal/lib/diskspace"
)

func TestDiskPressure(t *testing.T) {
	type step struct {
		free          int64            // of 1000
		sizes         map[string]int64 // by area, of which "tmp" is scratch
		stop, blocked string
	}
	type sizes = map[string]int64
	for name, steps := range map[string][]step{
		"only the worst instance stops": {{90, sizes{"a:tmp": 800, "a:db": 50, "b:tmp": 60}, "a:tmp", "a"}},
		"a single team may fill it":     {{0, sizes{"tmp": 1000}, "", ""}},
		"unless it shares the node":     {{0, sizes{"tmp": 1000, "b:tmp": 0}, "tmp", "default"}},
		"something else has filled it":  {{0, sizes{"a:tmp": 40, "b:db": 500}, "", ""}},
		"growth counts, not size": {
			{95, sizes{"a:db": 600, "b:db": 305}, "", ""},
			{60, sizes{"a:db": 601, "b:db": 339}, "b:db", "b"},
			{59, sizes{"a:db": 602, "b:db": 339}, "", "b"},
			{98, sizes{"a:db": 602, "b:db": 300}, "", ""},
		},
		"slow growth adds up": {
			{90, sizes{"a:db": 910}, "", ""},
			{84, sizes{"a:db": 916}, "", ""},
			{78, sizes{"a:db": 922}, "a:db", "a"},
		},
	} {
		var p diskPressure
		for i, s := range steps {
			var areas []diskArea
			for path, n := range s.sizes {
				areas = append(areas, diskArea{namespace: api.RootNamespaceOf(path), path: path, bytes: n << 20,
					scratch: api.ShortName(path) == "tmp"})
			}
			stop := ""
			for _, a := range p.update(diskspace.Space{Size: 1000 << 20, Free: s.free << 20}, areas) {
				stop += a.path
			}
			blocked := strings.Trim(fmt.Sprint(slices.Sorted(maps.Keys(p.blocked))), "[]")
			if stop != s.stop || blocked != s.blocked {
				t.Errorf("%s, step %d: stopped %q and blocked %q, want %+v", name, i, stop, blocked, s)
			}
		}
	}
}
