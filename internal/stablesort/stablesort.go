// Package stablesort sorts slices of structs without adding much code to the binary.
//
// The compiler generates a copy of slices.SortFunc for every struct type, and each copy takes about 25 kB. This package
// sorts indexes instead, so that all types share one copy. Use package slices for pointers, strings and numbers, whose
// instantiations are already shared, and for long slices on hot paths.
package stablesort

import "slices"

// By sorts s in place, like slices.SortStableFunc: equal elements keep their order.
func By[E any](s []E, compare func(a, b E) int) {
	if slices.IsSortedFunc(s, compare) {
		return
	}
	// from[i] is the current index of the element that belongs at i. A constant capacity keeps short lists on the
	// stack.
	from := slices.Grow(make([]int, 0, 32), len(s))[:len(s)]
	sortIndexes(from, func(i, j int) int { return compare(s[i], s[j]) })
	for start := range from {
		at := start
		for from[at] != start {
			next := from[at]
			s[at], s[next] = s[next], s[at]
			from[at] = at
			at = next
		}
		from[at] = at
	}
}

// sortIndexes fills indexes with 0 through len(indexes)-1, sorted by compare.
func sortIndexes(indexes []int, compare func(i, j int) int) {
	for i := range indexes {
		indexes[i] = i
	}
	slices.SortFunc(indexes, func(i, j int) int {
		if order := compare(i, j); order != 0 {
			return order
		}
		return i - j
	})
}
