package scheduler

import (
	"slices"

	"cube/api"
)

// Maximum number of cached node sets and attribute columns. The cache can contain up to twice as many; see lru.
const (
	maxConditions = 256
	maxColumns    = 16
)

// nodeCache holds data that depends only on the nodes, not on their instances. State.Nodes returns a new *api.Node
// whenever a node changes, so stale entries can be detected by comparing pointers.
type nodeCache struct {
	nodes []*api.Node
	// hash holds a hash of each node's ID. It is combined with a per-job seed to break ties, so that different jobs
	// don't all favor the same node.
	hash      []uint64
	total     []api.Resources // total resources per node
	perCPU    []float64       // reciprocal of each node's CPU capacity; 0 if the capacity is 0
	perMemory []float64

	conditions lru[*condition] // by key
	columns    lru[*column]    // by attribute
	replaced   int             // number of nodes replaced since the cache was created
}

// condition is a predicate and the set of nodes that satisfy it. The predicate must depend only on the node.
type condition struct {
	nodes bitmap
	meets func(*api.Node) bool // nil if the set only depends on devices
	err   error                // non-nil if the condition is invalid, in which case no node matches
}

// column holds the values of a single attribute across all nodes.
type column struct {
	attribute string
	// of maps each node to an index in the values slice, or to -1 if the node does not have the attribute.
	of     []int32
	values []string
	known  map[string]int32
}

func newNodeCache(nodes []*api.Node) nodeCache {
	size := len(nodes)
	f := nodeCache{
		nodes:      nodes,
		hash:       make([]uint64, size),
		total:      make([]api.Resources, size),
		perCPU:     make([]float64, size),
		perMemory:  make([]float64, size),
		conditions: newLRU[*condition](maxConditions),
		columns:    newLRU[*column](maxColumns),
	}
	for i, n := range nodes {
		f.hash[i] = hashString(n.ID)
		f.measure(i)
	}
	return f
}

// measure caches the total resources for node i.
func (f *nodeCache) measure(i int) {
	f.total[i] = f.nodes[i].Resources
	f.perCPU[i], f.perMemory[i] = inverse(f.total[i].CPU), inverse(f.total[i].Memory)
}

// replace updates the cache with a new version of node i. It returns false if the whole cache must be rebuilt. This
// happens when the node's ID or devices have changed, or when so many nodes have been replaced that most cached values
// may be stale.
func (f *nodeCache) replace(i int, n *api.Node) bool {
	old := f.nodes[i]
	f.replaced++
	maxReplaced := 4*len(f.nodes) + 100
	if f.replaced > maxReplaced {
		return false
	}
	if old.ID != n.ID || !slices.EqualFunc(old.Devices, n.Devices, api.DeviceGroup.Equal) {
		return false
	}
	f.nodes[i] = n
	f.measure(i)
	f.conditions.each(func(c *condition) {
		if c.meets != nil {
			c.nodes.put(i, c.meets(n))
		}
	})
	f.columns.each(func(c *column) { c.of[i] = c.value(n) })
	return true
}

// set returns the nodes that satisfy the predicate. The result is cached under the given key.
func (f *nodeCache) set(key string, meets func(*api.Node) bool) bitmap {
	if c, ok := f.conditions.get(key); ok {
		return c.nodes
	}
	c := &condition{nodes: newBitmap(len(f.nodes)), meets: meets}
	for i, n := range f.nodes {
		c.nodes.put(i, meets(n))
	}
	f.conditions.put(key, c)
	return c.nodes
}

// setWhere returns the nodes that satisfy the given attribute condition. If the condition is invalid, it returns an
// empty set and an error.
func (f *nodeCache) setWhere(attribute, operator, operand string) (bitmap, error) {
	key := conditionKey(attribute, operator, operand)
	if c, ok := f.conditions.get(key); ok {
		return c.nodes, c.err
	}
	c := &condition{nodes: newBitmap(len(f.nodes))}
	f.conditions.put(key, c)
	match, err := newMatcher(operator, operand)
	if err != nil {
		c.err = err
		return c.nodes, c.err
	}
	c.meets = attributeTest(attribute, match)
	values := f.column(attribute)
	// Test each value once. The last element is for nodes without the attribute.
	met := make([]bool, len(values.values)+1)
	for i, value := range values.values {
		met[i] = match(value, true)
	}
	met[len(values.values)] = match("", false)
	for i, value := range values.of {
		if value < 0 {
			value = int32(len(values.values))
		}
		c.nodes.put(i, met[value])
	}
	return c.nodes, nil
}

// column returns the column for the given attribute, building it on first use.
func (f *nodeCache) column(attribute string) *column {
	if c, ok := f.columns.get(attribute); ok {
		return c
	}
	c := &column{attribute: attribute, of: make([]int32, len(f.nodes)), known: map[string]int32{}}
	for i, n := range f.nodes {
		c.of[i] = c.value(n)
	}
	f.columns.put(attribute, c)
	return c
}

// value returns the index of n's attribute value, adding the value to the column if necessary.
func (c *column) value(n *api.Node) int32 {
	text, ok := n.Attribute(c.attribute)
	if !ok {
		return -1
	}
	value, known := c.known[text]
	if !known {
		value = int32(len(c.values))
		c.values = append(c.values, text)
		c.known[text] = value
	}
	return value
}

func inverse(total int64) float64 {
	if total <= 0 {
		return 0
	}
	return 1 / float64(total)
}

// Cache retains node data between calls to Schedule, such as attribute values and constraint results. It speeds up
// scheduling without affecting the plans, and its size is proportional to the number of nodes. The zero value is ready
// to use. It is not safe for concurrent use.
type Cache struct{ view *view }

// acquire returns a view of the nodes in s. The cache stays empty until release is called, so a view left in an
// inconsistent state by a panic is never reused.
func (m *Cache) acquire(s State, o Options) *view {
	if m == nil || m.view == nil {
		return newView(s, o)
	}
	v := m.view
	m.view = nil
	if v.refresh(s, o) {
		return v
	}
	return newView(s, o)
}

// release returns the view to the cache at the end of a batch.
func (m *Cache) release(v *view) {
	if m == nil || v == nil {
		return
	}
	v.state, v.loadOf = nil, nil // let the snapshot be garbage collected
	m.view = v
}
