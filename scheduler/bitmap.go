package scheduler

import (
	"math/bits"
	"slices"
)

// bitmap is a set of node ordinals.
type bitmap []uint64

func newBitmap(size int) bitmap { return make(bitmap, (size+63)/64) }
func (b bitmap) add(i int)      { b[i>>6] |= 1 << (i & 63) }
func (b bitmap) has(i int) bool { return b[i>>6]>>(i&63)&1 != 0 }
func (b bitmap) put(i int, in bool) {
	b[i>>6] &^= 1 << (i & 63)
	if in {
		b.add(i)
	}
}
func (b bitmap) intersect(other bitmap) {
	for i := range b {
		b[i] &= other[i]
	}
}

func (b bitmap) empty() bool {
	return !slices.ContainsFunc(b, func(word uint64) bool { return word != 0 })
}

// each calls f for each member of the set, in order.
func (b bitmap) each(f func(i int)) {
	for w, word := range b {
		for ; word != 0; word &= word - 1 {
			f(w<<6 + bits.TrailingZeros64(word))
		}
	}
}
