package diskpressure

import (
	"testing"

	"cube/client/core/state"
	"cube/internal/lib/diskspace"
)

func TestLogsMakeRoom(t *testing.T) {
	const gib = 1 << 30
	for _, c := range []struct{ size, free, want int64 }{
		{20 * gib, 3 * gib, 0},
		{20 * gib, gib / 2, gib * 3 / 2},
		{1000 * gib, 6 * gib, 0},
		{1000 * gib, 4 * gib, gib},
	} {
		var got int64
		space := diskspace.Space{Size: c.size, Free: c.free}
		New(Config{Dir: &state.Dir{}, Reclaim: func(bytes int64) { got = bytes },
			SpaceOf: func(string) (diskspace.Space, error) { return space, nil }}).reclaim()
		if got != c.want {
			t.Errorf("%+v: asked to delete %d bytes", c, got)
		}
	}
}
