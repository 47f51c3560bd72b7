package clock

import (
	"testing"
	"time"
)

func TestOnlyAMajorityMovesTheTime(t *testing.T) {
	hour := func(n int) time.Time { return time.Unix(int64(n)*3600, 0) }
	for _, c := range []struct {
		name             string
		quorum           int
		clocks           []int // the leader's comes first. It is 10, and the last entry was written at 9.
		running, booting int
	}{
		{"leader ahead", 2, []int{99, 10, 10}, 10, 10},
		{"leader behind", 2, []int{1, 10, 10}, 10, 10},
		{"leader ahead, one server down", 2, []int{99, 10}, 10, 10},
		{"follower behind, one server down", 2, []int{10, 1}, 10, 10},
		{"one ahead and one behind", 2, []int{99, 1, 10}, 10, 10},
		{"two of five ahead, two down", 3, []int{99, 99, 10}, 10, 10},
		{"both followers ahead", 2, []int{10, 99, 99}, 99, 99},
		{"single server behind", 1, []int{1}, 1, 1},
	} {
		r := readings{own: hour(c.clocks[0]), quorum: c.quorum}
		for _, n := range c.clocks {
			r.add(hour(n))
		}
		running, booting := r.correct(hour(10)), r.initial(hour(9))
		if !running.Equal(hour(c.running)) || !booting.Equal(hour(c.booting)) {
			t.Errorf("%s: got %d while running and %d at boot", c.name, running.Unix()/3600, booting.Unix()/3600)
		}
	}
}
