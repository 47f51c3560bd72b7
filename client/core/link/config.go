package link

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/core/driverset"
	"cube/client/core/fingerprint"
	"cube/client/core/outbox"
	"cube/client/core/runner"
	"cube/client/core/state"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// Config holds what a Link needs.
type Config struct {
	NodeID      string
	NodeName    string
	Incarnation uint64
	Log         hclog.Logger
	Runner      *runner.Handle
	Node        *fingerprint.Node
	Drivers     *driverset.Set
	Outbox      *outbox.Outbox
	Dir         *state.Dir   // nil if the client has no data directory
	Saver       *state.Saver // nil if Dir is

	// Load measures the node's load, which is reported every LoadInterval. If that is negative, the load is only sent
	// along with other reports.
	Load         func() (*api.NodeLoad, error)
	LoadInterval time.Duration
	// Streaming reports whether closing the session would interrupt a command or a transfer. The node doesn't switch
	// servers voluntarily while it would.
	Streaming func() bool

	// The rest comes from client.Config, which describes it. Only the first two are required.
	Connect         func(ctx context.Context, addr string, h Hello) (Conn, error)
	Servers         func() []string
	ServersChanged  func() <-chan struct{}
	Joined          func() bool
	RestoredCluster func() string
	Edge            Edge
	Tunnel          Tunnel
	SetNetwork      func(api.NodeNetwork)
	AwaitRefusals   func(context.Context) ([]model.Refusal, error)
	Outcomes        Outcomes
}

// Tunnel receives the other nodes' keys and addresses. Its methods must be safe for concurrent use.
type Tunnel interface {
	// PeersVersion returns the version of the latest update that was applied.
	PeersVersion() string
	ApplyPeers(*rpc.PeersUpdate) error
}

// Outcomes tells what the visitors of the node's edge get. See outcome.Recorder.
type Outcomes interface {
	FailingRoutes(ctx context.Context, wait bool) ([]rpc.FailingRoute, error)
}

// Edge is the node's routing table. The client only relays updates between the table and the servers.
type Edge interface {
	// Subscription returns the routing data to request from the servers, or nil if none is needed. The channel is
	// closed when the subscription changes for any reason other than Apply.
	Subscription() (*rpc.Subscription, <-chan struct{})
	// Apply merges an update into the table. If it succeeds, the next Subscription reflects the update.
	Apply(context.Context, *rpc.RoutingUpdate) error
}

// Hello identifies the client when it opens a session.
type Hello struct {
	NodeID      string
	Name        string
	Incarnation uint64
	ClusterID   string // empty until the node has registered for the first time
}

// Conn is a session with a single server. Its methods must be safe for concurrent use. Closing a Conn aborts all
// in-flight calls.
type Conn interface {
	rpc.Dispatcher
	rpc.ImageSource
	// Done returns a channel that is closed when the session has ended.
	Done() <-chan struct{}
	// Heard returns the time at which the server last sent data.
	Heard() time.Time
	// Probe checks that the server is still responding and closes the session if not. It does not block.
	Probe()
	Close() error
}
