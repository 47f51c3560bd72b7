package standby

import (
	"testing"
	"time"

	"cube/agent/server/storage/walarchive"
)

func TestLag(t *testing.T) {
	for name, c := range map[string]struct {
		at      func(second uint64) (end, confirmed uint64)
		dropped uint64 // the second at which the standby is too slow; 0 for never
	}{
		"idle":            {func(uint64) (_, _ uint64) { return 100, 100 }, 0},
		"a moment behind": {func(s uint64) (_, _ uint64) { return 200 + 100*s, 100 + 100*s }, 0},
		"dead":            {func(s uint64) (_, _ uint64) { return 200 + s, 100 }, 3},
		"disconnected":    {func(uint64) (_, _ uint64) { return 100, 0 }, 2},
		"crawling":        {func(s uint64) (_, _ uint64) { return 1000 + 100*s, 100 + s }, 11},
	} {
		var l lag
		var dropped uint64
		for second := uint64(0); second < 60 && dropped == 0; second++ {
			end, confirmed := c.at(second)
			state := walarchive.ReplicaState{End: end, Confirmed: confirmed}
			if _, tooSlow := l.note(state, time.Unix(int64(second), 0)); tooSlow {
				dropped = second
			}
		}
		if dropped != c.dropped {
			t.Errorf("%s: dropped at second %d, want %d", name, dropped, c.dropped)
		}
	}
}
