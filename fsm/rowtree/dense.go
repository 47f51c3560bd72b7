package rowtree

import "github.com/tidwall/btree"

// Dense is like Tree, but stores its rows inside the tree's nodes, so neither a row nor a lookup costs an allocation.
//
// It is an interface for the compiler's sake. Each package that can reach a field of type btree.BTreeG[T], even an
// unexported one, compiles all of the tree's methods again. With the tables of the state, that took several seconds in
// every package that imports fsm.
type Dense[T any] interface {
	Copy() Dense[T]
	Len() int
	Get(key T) (T, bool)
	Min() (T, bool)
	Max() (T, bool)
	PopMin() (T, bool)
	// Set returns the row that it replaces, if any.
	Set(row T) (T, bool)
	// Load is like Set, but faster if the row has the highest key.
	Load(row T) (T, bool)
	Delete(key T) (T, bool)
	// A hint speeds up changes that are close to the previous one.
	SetHint(row T, hint *btree.PathHint) (T, bool)
	DeleteHint(key T, hint *btree.PathHint) (T, bool)
	Scan(visit func(T) bool)
	Reverse(visit func(T) bool)
	Ascend(first T, visit func(T) bool)
	Descend(last T, visit func(T) bool)
	Items() []T
}

// Degree is the degree of all B-trees. This value performed best in benchmarks with rows of about 100 bytes: inserts
// cost half as much as with degree 8, and copies cost no more than with degree 64.
const Degree = 32

// NewDense returns an empty tree. Two rows are equal if neither is less than the other.
func NewDense[T any](less func(a, b T) bool) Dense[T] {
	return dense[T]{btree.NewBTreeGOptions(less, btree.Options{NoLocks: true, Degree: Degree})}
}

// Direct returns the tree behind t. It is for the scans that run for every instance: through the interface, each of
// them would allocate its closure. Never store the result in a field; see Dense.
func Direct[T any](t Dense[T]) *btree.BTreeG[T] { return t.(dense[T]).BTreeG }

type dense[T any] struct{ *btree.BTreeG[T] }

func (t dense[T]) Copy() Dense[T] { return dense[T]{t.BTreeG.Copy()} }
