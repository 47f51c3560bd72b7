package command

import (
	"testing"

	"cube/api"
)

func TestResolvePeer(t *testing.T) {
	peers := []api.RaftPeer{
		{ID: "a100", Name: "s1", Alive: true},
		{ID: "b200", Name: "s2", Alive: true},
		{ID: "c300", Name: "s2"},
		{ID: "d400", Name: "a1"},
	}
	for typed, want := range map[string]string{"s2": "c300", "a1": "d400", "b2": "b200", "s1": "", "": ""} {
		if got, err := resolvePeer(peers, typed); got != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %q, %v, want %q", typed, got, err, want)
		}
	}
}
