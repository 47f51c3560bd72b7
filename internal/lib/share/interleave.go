package share

import (
	"cmp"
	"slices"
)

// Interleave returns the items in an order in which their holders take turns, by cost. Cutting the result short only
// affects the holders that have the most. The items of each holder keep their order.
func Interleave[T any, H comparable](items []T, of func(T) (holder H, cost int)) []T {
	type turn struct{ total, index int }
	turns := make([]turn, len(items))
	totals := map[H]int{}
	for i, item := range items {
		holder, cost := of(item)
		totals[holder] += cost
		turns[i] = turn{totals[holder], i}
	}
	slices.SortFunc(turns, func(a, b turn) int { return cmp.Or(a.total-b.total, a.index-b.index) })
	out := make([]T, len(items))
	for i, t := range turns {
		out[i] = items[t.index]
	}
	return out
}
