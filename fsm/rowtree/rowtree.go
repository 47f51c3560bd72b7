// Package rowtree provides the copy-on-write B-trees of the state.
//
// The compiler generates a copy of btree.BTreeG for every struct type, and each copy adds about 100 kB to the binary.
// A Tree stores pointers to its rows, so all Trees share one copy. The trade-off is an allocation for each row and
// each lookup. It suits tables that have large rows or are rarely used. The others should use Dense.
package rowtree

// Tree is an ordered set of rows. Rows are passed and returned by value. A Tree has no lock: any number of goroutines
// may read it, as long as none calls Set, Delete or Copy.
type Tree[T any] struct {
	rows Dense[any] // holds *T; rows are shared between copies and must not be modified
}

// New returns an empty tree. Two rows are equal if neither is less than the other. less must not modify its arguments.
func New[T any](less func(a, b *T) bool) Tree[T] {
	return Tree[T]{NewDense(func(a, b any) bool { return less(a.(*T), b.(*T)) })}
}

// Copy returns an independent copy in constant time.
func (t Tree[T]) Copy() Tree[T] { return Tree[T]{t.rows.Copy()} }

// Len returns the number of rows.
func (t Tree[T]) Len() int { return t.rows.Len() }

// Set inserts a row, replacing any existing row with the same key.
func (t Tree[T]) Set(row T) { t.rows.Set(&row) }

// Get returns the row that matches key and reports whether it was found.
func (t Tree[T]) Get(key T) (row T, ok bool) {
	if t.Len() == 0 {
		return row, false
	}
	return rowOf[T](t.rows.Get(new(key)))
}

// Delete removes and returns the row that matches key, and reports whether it was found.
func (t Tree[T]) Delete(key T) (row T, ok bool) {
	if t.Len() == 0 {
		return row, false
	}
	return rowOf[T](t.rows.Delete(new(key)))
}

func rowOf[T any](item any, ok bool) (row T, _ bool) {
	if ok {
		row = *item.(*T)
	}
	return row, ok
}

// Scan visits all rows in ascending order, until visit returns false.
func (t Tree[T]) Scan(visit func(T) bool) {
	scan(t.rows, func(item any) bool { return visit(*item.(*T)) })
}

// Ascend visits the rows >= first in ascending order until visit returns false.
func (t Tree[T]) Ascend(first T, visit func(T) bool) {
	if t.Len() > 0 {
		ascend(t.rows, new(first), func(item any) bool { return visit(*item.(*T)) })
	}
}

// While returns the rows >= first in ascending order, up to the first one that doesn't match.
func (t Tree[T]) While(first T, matches func(T) bool) (rows []T) {
	t.Ascend(first, func(row T) bool {
		if !matches(row) {
			return false
		}
		rows = append(rows, row)
		return true
	})
	return rows
}

// Descend visits the rows <= last in descending order until visit returns false.
func (t Tree[T]) Descend(last T, visit func(T) bool) {
	if t.Len() > 0 {
		descend(t.rows, new(last), func(item any) bool { return visit(*item.(*T)) })
	}
}

// Items returns a new slice of all rows in ascending order. The result is never nil.
func (t Tree[T]) Items() []T {
	all := make([]T, 0, t.Len())
	t.Scan(func(row T) bool {
		all = append(all, row)
		return true
	})
	return all
}

// These functions keep closures on the stack. They are neither generic nor inlined, so that the B-tree is only compiled
// here.

//go:noinline
func scan(rows Dense[any], visit func(any) bool) { Direct(rows).Scan(visit) }

//go:noinline
func ascend(rows Dense[any], first any, visit func(any) bool) { Direct(rows).Ascend(first, visit) }

//go:noinline
func descend(rows Dense[any], last any, visit func(any) bool) { Direct(rows).Descend(last, visit) }
