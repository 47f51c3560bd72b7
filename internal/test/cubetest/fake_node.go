package cubetest

import (
	"context"
	"fmt"
	"io"
	"iter"
	"net/http"
	"strings"
	"testing"

	"cube/agent/server/core/dispatcher"
	"cube/api"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/rpc"
	"cube/internal/protocol/session"
)

// FakeNode is a client without instances. Tests register it, poll for it and report the statuses.
type FakeNode struct {
	Row     api.Node         // what it registers
	Worker  rpc.Worker       // answers the servers in the next session
	Session *session.Session // nil before Connect
	// Epoch and Index are sent with the next poll.
	Epoch uint32
	Index uint64

	t       *testing.T
	owner   *Cluster
	serving chan error
}

// FakeNode returns the n-th fake node, which gossip shows as alive.
func (c *Cluster) FakeNode(n int) *FakeNode {
	id := strings.Repeat(fmt.Sprintf("%x", n%16), dispatcher.NodeIDLength)
	row := api.Node{
		ID: id, Name: fmt.Sprintf("node-%d", n), Datacenter: api.DefaultDatacenter, Address: IP(100 + n),
		Incarnation: 1,
		Attributes:  map[string]string{"kernel.name": "linux"},
		Resources:   api.Resources{CPU: 4000, Memory: 4096, Disk: 10_000},
		Drivers:     map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}},
	}
	fake := &FakeNode{t: c.t, owner: c, Row: row, Worker: FakeWorker{}}
	fake.Gossip(api.MemberAlive)
	return fake
}

// Gossip tells the servers what gossip would say about the node.
func (n *FakeNode) Gossip(status api.MemberStatus) {
	n.owner.Gossip(api.Member{ID: n.Row.ID, NodeID: n.Row.ID, Name: n.Row.Name, Role: api.RoleClient, Status: status})
}

// Join returns the node's credentials. Nodes with the same ID share them, as if a data directory had been copied.
func (n *FakeNode) Join(m *Server) *identity.Credentials {
	n.t.Helper()
	m.Until("initialized", func(s *fsm.Snapshot) bool { return s.Trust() != nil })
	m.Membership.RenewOwnCertificate()
	if n.owner.nodeKeys[n.Row.ID] == nil {
		created, err := identity.New(api.RoleClient, n.Row.ID)
		if err == nil {
			err = m.Membership.JoinOwnClient(AsOwner(), n.Row.Name, created)
		}
		if err != nil {
			n.t.Fatal(err)
		}
		n.owner.nodeKeys[n.Row.ID] = created
	}
	return n.owner.nodeKeys[n.Row.ID]
}

// Connect opens a session with a server.
func (n *FakeNode) Connect(m *Server) {
	n.t.Helper()
	ctx := AsOwner()
	credentials := n.Join(m)
	conn, err := n.owner.Net.Host(n.Row.Address).Dial(ctx, m.Config.Advertise)
	if err == nil {
		conn, err = credentials.Connect(ctx, conn, identity.ProtocolClient, credentials.VerifyServer)
	}
	if err != nil {
		n.t.Fatal(err)
	}
	n.Session, err = session.Dial(ctx, conn,
		session.Hello{Role: api.RoleClient, Sender: n.Row.ID, Incarnation: n.Row.Incarnation})
	if err != nil {
		n.t.Fatal(err)
	}
	n.serving = make(chan error, 1)
	s, serving := n.Session, n.serving
	go func() { serving <- s.Serve(ctx, session.Handler{HTTP: rpc.NewWorkerHandler(n.Worker)}) }()
	n.t.Cleanup(func() { s.Close(); <-serving; serving <- nil })
}

// Disconnect closes the session and waits for its goroutine.
func (n *FakeNode) Disconnect() {
	n.Session.Close()
	err := <-n.serving
	n.serving <- err
}

// Dispatcher calls the server over the session.
func (n *FakeNode) Dispatcher() rpc.Dispatcher { return rpc.NewDispatcher(n.Session.Call) }

// Register registers the node through a server.
func (n *FakeNode) Register(leader *Server, inventory ...rpc.InventoryItem) *rpc.RegistrationAnswer {
	n.t.Helper()
	row := n.Row
	resp, err := leader.Dispatcher.Register(context.Background(),
		&rpc.Registration{Node: &row, Index: n.Index, Epoch: n.Epoch, Inventory: inventory})
	if err != nil {
		n.t.Fatal(err)
	}
	n.Epoch = resp.Epoch
	return resp
}

// Poll returns the changes since the previous poll.
func (n *FakeNode) Poll() *rpc.PollAnswer {
	n.t.Helper()
	resp, err := n.Dispatcher().Poll(context.Background(),
		&rpc.PollRequest{Node: n.Row.ID, Incarnation: n.Row.Incarnation, Epoch: n.Epoch, Index: n.Index})
	if err != nil {
		n.t.Fatal(err)
	}
	n.Index = resp.Index
	return resp
}

// Run reports all assignments as running.
func (n *FakeNode) Run(leader *Server, assignments []model.Assignment) *rpc.ReportAnswer {
	n.t.Helper()
	r := &rpc.Report{Node: n.Row.ID, Incarnation: n.Row.Incarnation}
	for _, a := range assignments {
		r.Statuses = append(r.Statuses, model.AllocationStatus{ID: a.ID, Seq: a.Seq + 1, Phase: api.PhaseRunning,
			StartedAt: 1})
	}
	resp, err := leader.Dispatcher.Report(context.Background(), r)
	if err != nil {
		n.t.Fatal(err)
	}
	return resp
}

// FakeWorker answers the requests that servers send to a node.
type FakeWorker struct{}

func (FakeWorker) Ping(context.Context) error                   { return nil }
func (FakeWorker) Stats(context.Context) (*api.NodeLoad, error) { return &api.NodeLoad{CPU: 1}, nil }
func (FakeWorker) Facts(context.Context, *model.FactsRequest) (*model.MachineFacts, error) {
	return &model.MachineFacts{}, nil
}
func (FakeWorker) Usage(_ context.Context, ids []api.ID) (all []model.AllocationUsage, err error) {
	for _, id := range ids {
		all = append(all, model.AllocationUsage{ID: id, Usage: api.Usage{CPU: 10, Memory: 20}})
	}
	return all, nil
}
func (FakeWorker) SetEdgeMode(context.Context, api.EdgeMode) error { return nil }

func (FakeWorker) RequestSamples(context.Context, string) ([]model.RequestSample, error) {
	return nil, nil
}

func (FakeWorker) AccessLog(context.Context, *rpc.AccessLogQuery) (*rpc.AccessLog, error) {
	return &rpc.AccessLog{}, nil
}

func (FakeWorker) Paths(context.Context, string) (*rpc.Paths, error) { return &rpc.Paths{}, nil }

func (FakeWorker) SearchLogs(context.Context, rpc.LogSearch) (iter.Seq[api.LogEntry], error) {
	return func(func(api.LogEntry) bool) {}, nil
}

func (FakeWorker) History(context.Context, rpc.HistoryQuery) (*rpc.History, error) {
	return &rpc.History{}, nil
}

func (FakeWorker) RequestTotals(context.Context, []string) (map[string]rpc.RequestTotal, error) {
	return nil, api.Errorf(api.CodeNotSupported, "this node has no edge process")
}
func (FakeWorker) Logs(_ context.Context, id api.ID, _ api.LogRequest) (io.ReadCloser, error) {
	return io.NopCloser(strings.NewReader(fmt.Sprintf("log of %d\n", id))), nil
}

func (FakeWorker) LookUpTag(context.Context, model.TagQuery) (*model.TagAnswer, error) {
	return nil, api.Errorf(api.CodeNotSupported, "not supported by the fake node")
}

func (FakeWorker) FindConflicts(context.Context, model.ConflictQuery) ([]model.Conflict, error) {
	return nil, api.Errorf(api.CodeNotSupported, "not supported by the fake node")
}

func (FakeWorker) SendVolume(context.Context, string) (io.ReadCloser, error) {
	return nil, api.Errorf(api.CodeNotSupported, "not supported by the fake node")
}

func (FakeWorker) BackUpVolume(context.Context, rpc.BackupOrder, http.Handler,
	func(api.VolumeBackupProgress)) (*rpc.BackupResult, error) {
	return nil, api.Errorf(api.CodeNotSupported, "not supported by the fake node")
}

func (FakeWorker) RestoreVolume(context.Context, rpc.RestoreOrder, http.Handler) error {
	return api.Errorf(api.CodeNotSupported, "not supported by the fake node")
}

func (FakeWorker) ReceiveVolume(context.Context, model.VolumeChange, io.Reader) error {
	return api.Errorf(api.CodeNotSupported, "not supported by the fake node")
}

func (FakeWorker) Volume(context.Context, model.VolumeChange) (*model.VolumeDone, error) {
	return nil, api.Errorf(api.CodeNotSupported, "not supported by the fake node")
}

func (FakeWorker) Exec(context.Context, api.ID, api.ExecRequest) (io.ReadWriteCloser, error) {
	return nil, api.Errorf(api.CodeConflict, "not supported by the fake node")
}
