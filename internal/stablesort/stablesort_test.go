package stablesort

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestSameOrderAsStandardLibrary(t *testing.T) {
	type row struct{ key, position int }
	byKey := func(a, b row) int { return a.key - b.key }
	rapid.Check(t, func(t *rapid.T) {
		got := make([]row, rapid.IntRange(0, 200).Draw(t, "length"))
		for i := range got {
			got[i] = row{rapid.IntRange(0, 20).Draw(t, "key"), i}
		}
		want := slices.SortedStableFunc(slices.Values(got), byKey)
		if By(got, byKey); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}
