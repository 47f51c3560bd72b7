package api

import (
	"context"
	"time"
)

// Dispatcher is the API that servers provide to nodes. The server implements it in process, and package rest implements
// it over a node's session. All methods are safe for concurrent use.
type Dispatcher interface {
	// Register registers the node and returns a directive for each instance that is already on the node. If the node
	// has instances to stop, it stays in the initializing state until it reports Ready. Register returns CodeConflict
	// if another process with the same node ID is connected.
	Register(ctx context.Context, r *Registration) (*RegistrationAnswer, error)
	// Poll long-polls for assignments. It returns when something changes for the node after r.Index, or after about a
	// minute. If the server's state is older than r.Index or r.Seen, Poll waits for the server to catch up, or returns
	// CodeUnavailable so that the node tries another server.
	Poll(ctx context.Context, r *PollRequest) (*PollAnswer, error)
	// Follow long-polls for routing updates. It returns as soon as the routing data differs from the subscription, or
	// after about a minute. Large updates are split over several calls, and names beyond the limit are ignored. Like
	// Poll, it never responds with state older than r.Index. A new call from the same node cancels the previous call.
	// Edge nodes get CodeNoLeader if the server may be partitioned from the other servers.
	Follow(ctx context.Context, r *FollowRequest) (*RoutingUpdate, error)
	// Report submits allocation statuses and blocks until they are committed. Allocations that belong to other nodes
	// are ignored and listed in the response. If the report contains only load data, nothing is committed and Report
	// returns immediately.
	Report(ctx context.Context, r *Report) (*ReportAnswer, error)
	// NeededImages returns the subset of the given images that are referenced by any retained job version. It returns
	// CodeUnavailable if the server's state may be stale.
	NeededImages(ctx context.Context, q *ImageQuery) (*ImageAnswer, error)
	// AllocationSecrets returns the decrypted secrets and sensitive values of an allocation. It returns CodeNotFound
	// unless the allocation is on this node and has not ended, and CodeConflict if a value cannot be decrypted.
	AllocationSecrets(ctx context.Context, q *SecretQuery) (*SecretAnswer, error)
}

// Registration announces a node to the servers. It is sent on agent startup, after each reconnect, when the node's
// properties change, and at a server's request.
type Registration struct {
	Node      *Node
	ClusterID string // "" if the node has never joined a cluster
	Epoch     uint32 // last cluster epoch seen by the node
	Index     uint64 // Index is the highest index that the node has seen. The response will be at least this recent.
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
	DirectiveStop                      // stop the instance; it should no longer be running
	DirectiveUnknown                   // stop the instance; the servers have no record of it
	DirectiveShutdown                  // stop the instance gracefully; its resources are still reserved
)

// RegistrationAnswer is the response to a Registration.
type RegistrationAnswer struct {
	ClusterID  string
	Epoch      uint32
	Index      uint64
	Directives []Directive // in the same order as the inventory
	// Ready is false if the node must stop its leftover instances before reporting that it is ready.
	Ready bool
	// Resend tells a reconnecting node to resend the status of all running instances before reporting that it is
	// ready.
	Resend   bool
	Servers  []string // server RPC addresses for the node to persist
	Redirect bool     // see PollAnswer.Redirect
	Avoid    string   // see PollAnswer.Avoid
}

// PollRequest requests all changes since a given index.
type PollRequest struct {
	Node        string
	Incarnation uint64
	Epoch       uint32
	Index       uint64 // If Index is 0, all of the node's non-terminal allocations are returned.
	Seen        uint64 // latest index seen by the node, if greater than Index
	Load        *NodeLoad
}

// PollAnswer lists the changes affecting the node since the requested index. If Register is set or Epoch does not match
// the node's epoch, the node must re-register before continuing. A node must never stop an allocation just because it
// is missing from a response.
type PollAnswer struct {
	Epoch       uint32
	Index       uint64
	Register    bool // the node must register before it can receive assignments
	Assignments []Assignment
	Specs       []JobSpec // job specs for the instances that should be running
	Servers     []string  // RPC addresses of the servers
	NoLeader    bool      // this server has no known leader; the node may try another server
	Excess      float64   // fraction of this server's sessions that should move to other servers
	// Redirect, if true, asks the node to switch servers immediately, provided that it knows of another server.
	Redirect bool
	// Avoid is the address of a server that would redirect the node, or "". When reconnecting, the node tries that
	// server last.
	Avoid string
}

// FollowRequest requests the changes to a node's routing table.
type FollowRequest struct {
	Node        string
	Incarnation uint64
	Subscription
}

// Assignment is an allocation as sent to its node.
type Assignment struct {
	ID      ID
	Job     string
	Version uint64
	Task    string
	Slot    uint32
	Desired Desired
	// SkipShutdownDelay tells the node to ignore the task's ShutdownDelay. It applies only to DesiredStop.
	SkipShutdownDelay bool
	// SkipDrain tells the node not to wait for open connections. It applies only to DesiredStop.
	SkipDrain bool
	// Moved is set if the allocation replaces an instance that is migrating from another node (see Task.MigrateTimes).
	Moved bool
	// Previous lists earlier terminal allocations in the same slot, newest first. A task with a sticky disk can inherit
	// their data.
	Previous []PreviousAllocation
	Ports    []PortBinding
	Devices  []DeviceClaim
	Restarts uint32 // last recorded restart count; the node resumes counting from here
	Phase    Phase
	Seq      uint64
	// HadVolumes lists the task's volumes that the node has reported before. It must not create them again.
	HadVolumes []string
}

// JobSpec is an encoded job version. It is encoded once and shared by all responses that contain it.
type JobSpec struct {
	Job     string
	Version uint64
	Body    []byte
}

// Report carries allocation status updates from a node.
type Report struct {
	Node        string
	Incarnation uint64
	Ready       bool // the node has stopped all instances that it was told to stop
	Statuses    []AllocationStatus
	Load        *NodeLoad
}

// ReportAnswer confirms that every status in a Report was either committed or already out of date.
type ReportAnswer struct {
	Index   uint64
	Unknown []ID // allocations that do not belong to this node
	// Spacing is how long the node should batch changes before it sends the next report. The first change after a quiet
	// period is reported immediately.
	Spacing time.Duration
	// LoadEvery is the minimum interval between reports that contain only load data.
	LoadEvery time.Duration
}

// ImageQuery asks which images on a node are still referenced by a stored job version.
type ImageQuery struct {
	Node  string
	Epoch uint32
	// Index is the latest index that the node has seen. The response is based on state at least that recent.
	Index  uint64
	Images []string // normalized with CanonicalImage
}

// ImageAnswer is the response to an ImageQuery.
type ImageAnswer struct{ Needed []string }
