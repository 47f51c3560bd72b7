package dispatcher

import (
	"strconv"
	"testing"
	"time"
)

func TestRefusedClientsAreLimited(t *testing.T) {
	var r refusedClients
	now := time.Now()
	for i := range maxRefused + 1 {
		r.add(strconv.Itoa(i), "old", now)
	}
	if got := len(r.list("new", now)); got != maxRefused {
		t.Errorf("got %d clients, want %d", got, maxRefused)
	}
	if got := len(r.list("old", now)); got != 0 {
		t.Errorf("%d clients are listed after their cluster was restored", got)
	}
	now = now.Add(2 * refusedRetention)
	if got := len(r.list("new", now)); got != 0 {
		t.Errorf("%d clients are listed long after their last attempt", got)
	}
	if first, second := r.add("late", "old", now), r.add("late", "old", now); !first || second {
		t.Errorf("add returned %t and %t, want true only for the first attempt", first, second)
	}
}
