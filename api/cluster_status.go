package api

import "slices"

// ClusterStatus is a summary of the cluster's health.
type ClusterStatus struct {
	Cluster  string         // cluster ID
	Leader   string         // leader's name; "" if there is no leader
	Servers  []ServerStatus // never nil
	Voters   int
	Healthy  int // healthy voters
	Spare    int // number of additional voters that can fail without losing quorum
	Leases   int `json:",omitzero"` // volumes whose writers freeze without a majority of the voters
	Nodes    NodeCounts
	Refused  []RefusedClient `json:",omitempty"`
	Capacity Fill            // total resources across ready, eligible nodes
	Devices  []DeviceFill    `json:",omitempty"` // devices on ready, eligible nodes, by type
	Jobs     JobCounts
	Phases   PhaseCounts // instance counts across all jobs
	// Used is the measured load of the ready nodes, including programs outside of Cube, and UsedOf is the total
	// capacity of those nodes. Both are nil unless the response came from the leader and the leader has received
	// measurements.
	Used, UsedOf  *MachineLoad   `json:",omitempty"`
	Problems      []Problem      // sites that are down first, then errors; at most MaxProblems; never nil
	MoreProblems  int            // number of problems that are not listed
	NodeLossCheck *NodeLossCheck // nil without a leader
	IfMachineDies *LossForecast  // nil without a leader
	Backups       []BackupTarget `json:",omitempty"` // one for each backup block
	Index         uint64         // Raft index at which the status was read
}

// MachineLoad holds the CPU, memory and disk usage of machines.
type MachineLoad struct {
	CPU    int64 // thousandths of a core
	Memory int64 // MiB
	Disk   int64 // MiB, on the file systems of the data directories
}

// ServerStatus is the status of one server in the Raft configuration.
type ServerStatus struct {
	ID, Name string
	Address  string // address for Raft and node sessions
	Version  string `json:",omitempty"`
	Voter    bool
	Leader   bool
	Healthy  bool    // whether the server is reachable and knows who the leader is
	Trouble  string  `json:",omitempty"` // why the server did not respond
	Index    uint64  // last applied Raft index
	Behind   uint64  // number of log entries by which this server lags the responding server
	LowDisk  LowDisk `json:",omitzero"` // see Health
}

// NodeCounts counts nodes by state.
type NodeCounts struct {
	Total        int
	Ready        int // ready and eligible
	Ineligible   int // ready, but not eligible
	Unhealthy    int `json:",omitzero"` // see Node.Unhealthy
	Initializing int
	Down         int
	Unknown      int `json:",omitzero"` // see MarkUnknown
	Disconnected int // ready or ineligible nodes without a session; only set by the leader
}

// JobCounts counts jobs by status.
type JobCounts struct {
	Total, Running, Pending, Degraded, Failed, Complete, Stopped int
	Waiting                                                      int `json:",omitzero"` // periodic or parameterized

	Starting  int `json:",omitzero"`
	Unhealthy int `json:",omitzero"`
	Unknown   int `json:",omitzero"`

	Updating     int `json:",omitzero"` // including paused updates
	UpdateStuck  int `json:",omitzero"`
	UpdateFailed int `json:",omitzero"`
}

// DeviceFill reports reserved capacity for a single device type across ready, eligible nodes.
type DeviceFill struct {
	Type        string
	Held, Total int // thousandths of a device
}

// RaftPeer is a server in the Raft configuration.
type RaftPeer struct {
	ID       string
	Name     string
	Address  string
	Leader   bool
	Voter    bool
	Alive    bool   // according to gossip
	LastSeen string // formatted for display
}

// Leader identifies the current Raft leader.
type Leader struct {
	ID      string
	Name    string
	Address string
}

// Health is the response body for /v1/health. The HTTP status is 200 if the agent has a known leader and 503 otherwise.
type Health struct {
	Role    Role
	Leader  string // name of the leader, as far as this agent knows; "" if there is none
	Leading bool   // this agent is the leader
	Index   uint64 // last applied Raft index
	Version string
	Cluster string
	Node    string  `json:",omitempty"` // ID of the local agent's node, if any; filled in by the API client
	LowDisk LowDisk `json:",omitzero"`  // set if a server's data directory is running out of room
}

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
	Missing  int    // number of instances that could not be placed
	Instance string // that of the first cause, such as web[3]
	// Lacks identifies the filter that rejected the best candidate node for that instance. A filter for volume data
	// only has a name if that volume binds the instance to this node.
	Lacks Filter `json:",omitzero"`
	// Causes divides Missing by the kind of filter. Those that another node would cure come first.
	Causes []LossCause `json:",omitempty"`
}

// LossCause is one reason why the instances of a lost node could not be placed. Its fields are as in NodeLoss.
type LossCause struct {
	Missing  int
	Instance string
	Lacks    Filter `json:",omitzero"`
}

// NeedsNode reports whether another suitable node would help. Otherwise, the instances wait for their data, a lock or
// another task.
func (c LossCause) NeedsNode() bool {
	return !slices.Contains([]FilterKind{"", FilterVolumeData, FilterHostPath, FilterWriteLock}, c.Lacks.Kind)
}

// WorstLoss is the node whose loss would leave the remaining nodes with the least free capacity.
type WorstLoss struct {
	ID, Name string
	Percent  float64 // resource utilization of the remaining nodes, as a percentage
	Resource string  // the scarcest resource
}

// MaxProblems is the maximum number of problems in a ClusterStatus, and of the consequences of each.
const MaxProblems = 20
