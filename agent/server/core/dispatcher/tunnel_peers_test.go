package dispatcher

import "testing"

func TestOnlyAMassJoinDelaysThePeerList(t *testing.T) {
	var p peerPace
	announced := func(lists int, changed, urgent bool) (n int) {
		for range lists {
			if p.announce(changed, urgent) {
				n++
			}
		}
		return n
	}
	for _, step := range []struct {
		what            string
		lists           int
		changed, urgent bool
		want            int
	}{
		{"a few joins", 3, true, false, 3},
		{"removals", 50, true, true, 50},
		{"a mass join", 105, true, false, 10},
		{"its end", 5, false, false, 1},
		{"a later join", 1, true, false, 1},
	} {
		if got := announced(step.lists, step.changed, step.urgent); got != step.want {
			t.Errorf("%s: %d announcements, want %d", step.what, got, step.want)
		}
	}
}
