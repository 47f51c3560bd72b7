package fsm

import (
	"cmp"

	"cube/fsm/rowtree"
)

// counterTree is a copy-on-write table for rows that change with every allocation, such as a job's counters. One log
// entry can write the same row thousands of times. Only the first write after a Copy goes to the tree, and later ones
// overwrite the row in place.
type counterTree[K cmp.Ordered, T interface{ key() K }] struct {
	rows rowtree.Map[K, *T]
	// unshared holds the rows that were written after the last Copy, which no snapshot can see. It may be nil.
	unshared map[K]*T
}

func newCounterTree[K cmp.Ordered, T interface{ key() K }]() counterTree[K, T] {
	return counterTree[K, T]{rows: rowtree.NewMap[K, *T](), unshared: map[K]*T{}}
}

// Copy returns a copy of t.
func (t *counterTree[K, T]) Copy() counterTree[K, T] {
	// Replace the map if it has grown large, as it does after a restore. Maps never shrink, and clearing one takes time
	// proportional to its capacity.
	const maxReused = 1024
	if len(t.unshared) > maxReused {
		t.unshared = map[K]*T{}
	}
	clear(t.unshared)
	return counterTree[K, T]{rows: t.rows.Copy()}
}

func (t *counterTree[K, T]) Len() int { return t.rows.Len() }

func (t *counterTree[K, T]) Get(key K) (row T, ok bool) {
	stored, ok := t.unshared[key]
	if !ok {
		stored, ok = t.rows.Get(key)
	}
	if !ok {
		return row, false
	}
	return *stored, true
}

func (t *counterTree[K, T]) Set(row T) {
	key := row.key()
	stored := t.unshared[key]
	if stored == nil {
		if t.unshared == nil {
			t.unshared = map[K]*T{}
		}
		stored = new(T)
		t.unshared[key] = stored
		t.rows.Set(key, stored)
	}
	*stored = row
}

func (t *counterTree[K, T]) Delete(row T) {
	delete(t.unshared, row.key())
	t.rows.Delete(row.key())
}

// Items returns all rows in key order.
func (t *counterTree[K, T]) Items() []T {
	items := make([]T, 0, t.Len())
	t.Scan(func(row T) bool { items = append(items, row); return true })
	return items
}

// Scan visits the rows in key order until visit returns false.
func (t *counterTree[K, T]) Scan(visit func(T) bool) {
	t.rows.Scan(func(_ K, row *T) bool { return visit(*row) })
}

// Ascend is like Scan, but starts at the given key.
func (t *counterTree[K, T]) Ascend(from K, visit func(T) bool) {
	t.rows.Ascend(from, func(_ K, row *T) bool { return visit(*row) })
}
