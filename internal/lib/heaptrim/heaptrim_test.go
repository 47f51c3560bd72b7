package heaptrim

import "testing"

func TestPays(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		recent, sinceTrim, scannable uint64
		want                         bool
	}{
		"idle for a while":    {mib / 10, mib, mib, true},
		"after a burst":       {0, 500 * mib, 4 * mib, true},
		"during a burst":      {100 * mib, 500 * mib, 4 * mib, false},
		"just trimmed":        {mib / 10, mib / 10, 0, false},
		"little for its size": {mib, mib, 10 * mib, false},
		"large server":        {mib, 5000 * mib, 500 * mib, false},
	} {
		if got := worthTrimming(c.recent, c.sinceTrim, c.scannable); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
