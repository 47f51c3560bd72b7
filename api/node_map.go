package api

// NodeMap is a compact summary of all nodes, sorted by name. Each field has one entry per node. This columnar layout
// compresses much better than rows, because similar values are adjacent.
type NodeMap struct {
	Name []string
	// ID is "" unless another node has the same name. IDs are random and don't compress, so they would take up more
	// space than all other columns combined.
	ID         []string
	Datacenter []string
	Version    []string
	State      []NodeState
	Problem    []string // the node's first problem, or ""
	Total      ResourceColumns
	Held       ResourceColumns // reserved by instances in all namespaces
	Instances  []int           // number of non-terminal instances in all namespaces
	// JobInstances is the number of non-terminal instances of the requested job. It is nil if no job was requested.
	JobInstances []int `json:",omitempty"`
}

// ResourceColumns is a list of Resources, stored as one column per resource.
type ResourceColumns struct{ CPU, Memory, Disk []int64 }

// NewResourceColumns returns columns for n entries.
func NewResourceColumns(n int) ResourceColumns {
	return ResourceColumns{make([]int64, n), make([]int64, n), make([]int64, n)}
}

// Set stores r as entry i.
func (c *ResourceColumns) Set(i int, r Resources) {
	c.CPU[i] = r.CPU
	c.Memory[i] = r.Memory
	c.Disk[i] = r.Disk
}
