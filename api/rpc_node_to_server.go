package api

import (
	"context"
	"time"
)

// Dispatcher is the API that servers provide to nodes. The server implements it in process, and package rest implements
// it over a node's session. All methods are safe for concurrent use.
type Dispatcher interface {
	// Register registers the node and tells it what to do with the instances it already has. If the node has instances
	// to stop, it stays in the initializing state until it reports Ready. Register returns CodeConflict if another
	// process with the same node ID is connected.
	Register(ctx context.Context, r *Registration) (*RegistrationAnswer, error)
	// Poll is a long poll. It returns when something changes for the node after r.Index, or after about a minute. If
	// the server's state is older than r.Index or r.Seen, Poll waits for the server to catch up, or returns
	// CodeUnavailable so that the node tries another server.
	Poll(ctx context.Context, r *PollRequest) (*PollAnswer, error)
	// Report delivers allocation statuses and returns after they are committed. It ignores allocations of other nodes
	// and lists them in the response. If a report only contains the node's load, nothing is committed and Report
	// returns immediately.
	Report(ctx context.Context, r *Report) (*ReportAnswer, error)
	// NeededImages returns those of the images that a kept version of any job refers to. It returns CodeUnavailable if
	// the server's state may be out of date.
	NeededImages(ctx context.Context, q *ImageQuery) (*ImageAnswer, error)
}

// Registration announces a node. A node sends it when the agent starts, after each reconnect, when its properties
// change, and when a server asks for it.
type Registration struct {
	Node      *Node
	ClusterID string // "" if the node has never joined a cluster
	Epoch     uint32 // epoch of the last state that the node saw
	Index     uint64 // highest index seen by the node; the response is at least this recent
	Inventory []InventoryItem
}

// InventoryItem is an instance that exists on the node.
type InventoryItem struct {
	ID       ID
	Version  uint64
	Restarts uint32
	Phase    Phase
}

// Directive tells a node what to do with an instance in its inventory.
type Directive uint8

const (
	DirectiveRun      Directive = iota // keep the instance running
	DirectiveStop                      // stop the instance, which should no longer be running
	DirectiveUnknown                   // stop the instance, which the servers have no record of
	DirectiveShutdown                  // stop the instance gracefully; its resources are still reserved
)

// RegistrationAnswer is the response to a Registration.
type RegistrationAnswer struct {
	ClusterID string
	Epoch     uint32
	Index     uint64
	Verdicts  []Directive // in the order of the inventory
	Ready     bool        // if false, the node must stop leftover instances and then report Ready
	Anew      bool        // after a disconnect, the node must report all running instances before Ready
	Servers   []string    // RPC addresses of the servers, which the node saves
	Elsewhere bool        // see PollAnswer.Elsewhere
}

// PollRequest asks for changes since an index.
type PollRequest struct {
	Node        string
	Incarnation uint64
	Epoch       uint32
	Index       uint64 // 0 requests all of the node's non-terminal allocations
	Seen        uint64 // latest index that the node saw, if greater than Index
	Load        *NodeLoad
}

// PollAnswer lists the node's changes since the requested index. If Register is set or Epoch differs from the node's,
// the node must register again first. A node must never stop an allocation just because it is missing from a response.
type PollAnswer struct {
	Epoch       uint32
	Index       uint64
	Register    bool // the node must register before it can receive assignments
	Assignments []Assignment
	Specs       []JobSpec // specs of the jobs whose instances should run
	Servers     []string  // RPC addresses of the servers
	NoLeader    bool      // this server does not know who the leader is; the node can try another server
	Excess      float64   // fraction of this server's sessions that should move to other servers
	Elsewhere   bool      // the node should move to another server now, if it knows one
}

// Assignment is an allocation as sent to its node.
type Assignment struct {
	ID                ID
	Job               string
	Version           uint64
	Task              string
	Slot              uint32
	Desired           Desired
	SkipShutdownDelay bool // with DesiredStop: skip the task's ShutdownDelay
	Moved             bool // replaces an instance that is migrating from another node (see Task.MigrateTimes)
	// Previous lists earlier allocations of the slot that have ended, latest first. A sticky task can take over their
	// data.
	Previous []PreviousAllocation
	Ports    []PortBinding
	Devices  []DeviceClaim
	Restarts uint32 // last recorded restart count, from which the node continues
	Phase    Phase
	Seq      uint64
}

// JobSpec is an encoded job version. It is encoded once and shared by all responses that contain it.
type JobSpec struct {
	Job     string
	Version uint64
	Body    []byte
}

// Report is a node's report on its allocations.
type Report struct {
	Node        string
	Incarnation uint64
	Ready       bool // the node has stopped all instances that it was told to stop
	Statuses    []AllocationStatus
	Load        *NodeLoad
}

// ReportAnswer confirms that every status in a Report is committed or outdated.
type ReportAnswer struct {
	Index   uint64
	Unknown []ID // allocations that do not belong to this node
	// Spacing is how long the node should batch changes before it sends the next report. The first change after a quiet
	// period is reported immediately.
	Spacing time.Duration
	// LoadEvery is the minimum time between reports that only contain the node's load.
	LoadEvery time.Duration
}
