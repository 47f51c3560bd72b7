package api

// Values of NodeLossCheck.Tolerated, which indicates whether all instances could be placed again after the loss of any
// single node.
const (
	ToleratedYes     = "yes"
	ToleratedNo      = "no"
	ToleratedUnknown = "unknown" // some nodes were not checked
)

// MaxCriticalNodes is the maximum number of nodes in NodeLossCheck.Critical.
const MaxCriticalNodes = 10

// NodeLossCheck predicts what would happen if any single node were lost. It only considers placed instances, and
// ignores the space that waiting instances need.
type NodeLossCheck struct {
	Tolerated string
	Nodes     int        // number of nodes with instances that would have to move
	Checked   int        // number of nodes that were checked
	Failing   int        // number of checked nodes whose loss would leave instances unplaced
	Critical  []NodeLoss `json:",omitempty"` // the nodes whose loss would leave the most instances without a node
	WorstLoss *WorstLoss `json:",omitempty"` // nil if no instance would have to move
}

// NodeLoss predicts the effects of losing one node.
type NodeLoss struct {
	ID, Name string
	Missing  int
	Instance string // first instance that could not be placed, such as web[3]
	Lacks    Filter `json:",omitzero"` // the filter that rejects this instance on the closest node
}

// WorstLoss is the node whose loss would leave the remaining nodes with the least free capacity.
type WorstLoss struct {
	ID, Name string
	Percent  float64 // usage of the other nodes' resources, in percent
	Resource string  // the scarcest resource
}
