package fsm

import (
	"cube/api"
	"cube/fsm/rowtree"
)

// allocationTree holds the allocations by ID. The tree stores pointers to rows, which are never modified. If it stored
// the rows themselves, each status update would copy about thirty neighboring rows, because some reader always has a
// snapshot.
type allocationTree struct {
	rows rowtree.Map[api.ID, *allocation]
}

func newAllocationTree() allocationTree { return allocationTree{rowtree.NewMap[api.ID, *allocation]()} }

func (t allocationTree) Copy() allocationTree { return allocationTree{t.rows.Copy()} }
func (t allocationTree) Len() int             { return t.rows.Len() }
func (t allocationTree) Set(a allocation)     { t.rows.Set(a.id, &a) }
func (t allocationTree) Delete(a allocation)  { t.rows.Delete(a.id) }

// Load is like Set, but faster if the row has the highest ID.
func (t allocationTree) Load(a allocation) { t.rows.Load(a.id, &a) }

func (t allocationTree) Get(id api.ID) (allocation, bool) {
	if a, ok := t.rows.Get(id); ok {
		return *a, true
	}
	return allocation{}, false
}

// Scan visits the rows in the order of their IDs until visit returns false.
func (t allocationTree) Scan(visit func(allocation) bool) {
	t.rows.Scan(func(_ api.ID, a *allocation) bool { return visit(*a) })
}
