package rpc

import (
	"context"
	"time"

	"cube/api"
	"cube/internal/model"
)

// Dispatcher is the API that servers provide to nodes. The server implements it in process, and NewDispatcher
// implements it over a node's session. All methods are safe for concurrent use.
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
	// TunnelPeers blocks until the list of nodes with a tunnel differs from r.Version. It has no timeout, so it costs
	// an idle cluster nothing. Like Poll, it never responds with state older than r.Index.
	TunnelPeers(ctx context.Context, r *PeersRequest) (*PeersUpdate, error)
	// Report submits allocation statuses and blocks until they are committed. Allocations that belong to other nodes
	// are ignored and listed in the response. If the report contains only load data, nothing is committed and Report
	// returns immediately.
	Report(ctx context.Context, r *Report) (*ReportAnswer, error)
	// ReportRefusals passes refusals to the leader, which ignores those of other nodes' instances. It stores nothing.
	ReportRefusals(ctx context.Context, r *RefusalReport) (*RefusalAnswer, error)
	// ReportRoutes passes an edge's failing routes to the leader.
	ReportRoutes(ctx context.Context, r *RouteReport) (*struct{}, error)
	// NeededImages returns the subset of the given images that are referenced by any retained job version. It returns
	// CodeUnavailable if the server's state may be stale.
	NeededImages(ctx context.Context, q *ImageQuery) (*ImageAnswer, error)
	// PurgedJobs tells a node which of its logs to delete.
	PurgedJobs(ctx context.Context, q *PurgeQuery) (*PurgeAnswer, error)
	// AllocationSecrets returns the decrypted secrets and sensitive values of an allocation. It returns CodeNotFound
	// unless the allocation is on this node and has not ended, and CodeConflict if a value cannot be decrypted.
	AllocationSecrets(ctx context.Context, q *SecretQuery) (*SecretAnswer, error)
}

// Registration announces a node to the servers. It is sent on agent startup, after each reconnect, when the node's
// properties change, and at a server's request.
type Registration struct {
	Node      *api.Node
	ClusterID string // "" if the node has never joined a cluster
	Epoch     uint32 // last cluster epoch seen by the node
	Index     uint64 // Index is the highest index that the node has seen. The response will be at least this recent.
	Inventory []InventoryItem
	// Completed lists the instances that have finished their work, which a restore must not repeat.
	Completed []api.ID `json:",omitempty"`
}

// InventoryItem is an instance that exists on the node.
type InventoryItem struct {
	ID       api.ID
	Version  uint64
	Restarts uint32
	Phase    api.Phase
	Stopping bool `json:",omitempty"` // the node has begun to stop it

	// The rest describes the instance to a restored state that doesn't know it. See api.Orphan.
	Job, Name string
	Writes    []string          `json:",omitempty"`
	HostPaths []api.HostBinding `json:",omitempty"`
}

// RegistrationAnswer is the response to a Registration.
type RegistrationAnswer struct {
	ClusterID  string
	Epoch      uint32
	Index      uint64
	Directives []model.Directive // in the same order as the inventory
	// Ready is false if the node must stop its leftover instances before reporting that it is ready.
	Ready bool
	// Resend tells a reconnecting node to resend the status of all running instances before reporting that it is
	// ready.
	Resend   bool
	Servers  []string        // server RPC addresses for the node to persist
	Redirect bool            // see PollAnswer.Redirect
	Avoid    string          // see PollAnswer.Avoid
	Network  api.NodeNetwork `json:",omitzero"`
}

// PollRequest requests all changes since a given index.
type PollRequest struct {
	Node        string
	Incarnation uint64
	Epoch       uint32
	Index       uint64 // If Index is 0, all of the node's non-terminal allocations are returned.
	Next        api.ID // Next of the answer that Index came from; ignored if Index is 0
	Seen        uint64 // latest index seen by the node, if greater than Index
	Load        *api.NodeLoad
}

// PollAnswer lists the changes affecting the node since the requested index. If Register is set or Epoch does not match
// the node's epoch, the node must re-register before continuing. A node must never stop an allocation just because it
// is missing from a response.
type PollAnswer struct {
	Epoch uint32
	Index uint64
	// Next is set if the changes didn't fit in one answer. Of the assignments that changed at Index, those from this ID
	// on are still to come.
	Next        api.ID
	Register    bool // the node must register before it can receive assignments
	Assignments []model.Assignment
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
	Statuses    []model.AllocationStatus
	Load        *api.NodeLoad
}

// ReportAnswer confirms that every status in a Report was either committed or already out of date.
type ReportAnswer struct {
	Index   uint64
	Unknown []api.ID // allocations that do not belong to this node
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
type ImageAnswer struct {
	Needed []string
	// Spare lists those of Needed that only old versions use, oldest first. They may go if the disk runs short.
	Spare []string `json:",omitempty"`
}

// SecretQuery is a node's request for the secrets of one of its allocations.
type SecretQuery struct {
	Node       string
	Allocation api.ID
	Epoch      uint32
	Index      uint64 // the latest index that the node has seen
}

// SecretAnswer holds an allocation's decrypted secrets and sensitive values. It must never be logged or saved.
type SecretAnswer struct {
	Inputs map[string]api.Inputs // keyed by sidecar or hook name; "" for the main container
	Values map[string][]byte     // keyed by secret name, without the namespace
	// Substituted is set if a secret's current version was used because the version pinned by the job was lost or
	// deleted.
	Substituted bool
	API         *APIAccess `json:",omitempty"` // nil unless the task has an api block
}

// APIAccess is what an instance needs to use the HTTP API.
type APIAccess struct {
	Token           string
	RootCertificate string   // in PEM format
	Servers         []string // host:port
}

// dispatcher implements Dispatcher over a session.
type dispatcher struct{ call CallFunc }

func (d dispatcher) Register(ctx context.Context, r *Registration) (*RegistrationAnswer, error) {
	return registerMethod().call(ctx, d.call, r)
}

func (d dispatcher) Poll(ctx context.Context, r *PollRequest) (*PollAnswer, error) {
	return pollMethod().call(ctx, d.call, r)
}

func (d dispatcher) Follow(ctx context.Context, r *FollowRequest) (*RoutingUpdate, error) {
	return followMethod().call(ctx, d.call, r)
}

func (d dispatcher) Report(ctx context.Context, r *Report) (*ReportAnswer, error) {
	return reportMethod().call(ctx, d.call, r)
}

func (d dispatcher) NeededImages(ctx context.Context, q *ImageQuery) (*ImageAnswer, error) {
	return imagesMethod().call(ctx, d.call, q)
}

func (d dispatcher) AllocationSecrets(ctx context.Context, q *SecretQuery) (*SecretAnswer, error) {
	return secretsMethod().call(ctx, d.call, q)
}

// NewDispatcher returns a client for the server at the other end of a session.
func NewDispatcher(call CallFunc) Dispatcher { return dispatcher{call} }
