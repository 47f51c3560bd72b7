package api

// Values of NodeLossCheck.Tolerated, which indicates whether all instances could be rescheduled if any single node were
// lost.
const (
	ToleratedYes     = "yes"
	ToleratedNo      = "no"
	ToleratedUnknown = "unknown" // some nodes were not checked
)

// MaxCriticalNodes is the maximum number of nodes in NodeLossCheck.Critical.
const MaxCriticalNodes = 10

// NodeLossCheck predicts what would happen if any single node were lost. It considers only instances that are already
// placed and ignores the capacity needed by queued instances.
type NodeLossCheck struct {
	Tolerated string
	Summary   string     // the result in one line
	Nodes     int        // number of nodes with instances that would have to move
	Checked   int        // number of nodes that were checked
	Failing   int        // number of checked nodes whose loss would leave instances unplaced
	Critical  []NodeLoss `json:",omitempty"` // nodes whose loss would leave the most instances unplaced
	WorstLoss *WorstLoss `json:",omitempty"` // nil if no instance would have to move
}

// NodeLoss predicts the effects of losing one node.
type NodeLoss struct {
	ID, Name string
	Missing  int
	Instance string // first instance that could not be placed, such as web[3]
	// Lacks identifies the filter that rejected the best candidate node for that instance.
	Lacks Filter `json:",omitzero"`
}

// WorstLoss is the node whose loss would leave the remaining nodes with the least free capacity.
type WorstLoss struct {
	ID, Name string
	Percent  float64 // resource utilization of the remaining nodes, as a percentage
	Resource string  // the scarcest resource
}
