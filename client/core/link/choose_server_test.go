package link

import (
	"slices"
	"testing"
)

func TestTriesBusyLeaderLast(t *testing.T) {
	l := &Link{cfg: Config{Servers: func() []string { return []string{"failed", "leader", "follower"} }},
		avoid: "leader"}
	for range 20 { // the list is shuffled
		if got, want := l.candidates("failed"), []string{"follower", "leader", "failed"}; !slices.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
}
