package model

import (
	"testing"

	"pgregory.net/rapid"

	"cube/api"
)

func TestIDTextIsABijection(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := NewIDText(rapid.String().Draw(t, "cluster"))
		id := api.ID(rapid.Uint64().Draw(t, "id"))
		s := text.Format(id)
		back, ok := text.Parse(s)
		if !ok || back != id || len(s) != 16 {
			t.Fatalf("%d is %q, which is %d, %v", id, s, back, ok)
		}
	})
}

func TestConsecutiveIDsLookDifferent(t *testing.T) {
	text := NewIDText("a cluster")
	firsts := map[byte]int{}
	for i := range uint32(1000) {
		firsts[text.Format(api.MakeID(1, i))[0]]++
	}
	if len(firsts) != 16 {
		t.Errorf("1,000 consecutive IDs have only %d distinct first digits", len(firsts))
	}
	for _, s := range []string{"", "abc", "zzzzzzzzzzzzzzzz", "+123456789abcdef", "0123456789abcdef0"} {
		if id, ok := text.Parse(s); ok {
			t.Errorf("%q is read as %d", s, id)
		}
	}
}
