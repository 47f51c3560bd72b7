package server

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"cube/agent/server/dispatcher"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/identity"
	"cube/internal/lib/rpc"
	"cube/internal/lib/session"
)

// node is a fake client without instances. Tests report the statuses.
type node struct {
	t       *testing.T
	cluster *cluster
	row     api.Node
	session *session.Session
	server  *member
	serving chan error
	worker  rpc.Worker
	epoch   uint32
	index   uint64
}

func (c *cluster) node(n int) *node {
	id := strings.Repeat(fmt.Sprintf("%x", n%16), dispatcher.NodeIDLength)
	row := api.Node{
		ID: id, Name: fmt.Sprintf("node-%d", n), Datacenter: api.DefaultDatacenter, Address: ip(100 + n),
		Incarnation: 1,
		Attributes:  map[string]string{"kernel.name": "linux"},
		Resources:   api.Resources{CPU: 4000, Memory: 4096, Disk: 10_000},
		Drivers:     map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}},
	}
	c.board.say(api.Member{ID: id, NodeID: id, Name: row.Name, Role: api.RoleClient, Status: api.MemberAlive})
	return &node{t: c.t, cluster: c, row: row, worker: worker{}}
}

// join returns the node's credentials. Nodes with the same ID share them, as if a data directory had been copied.
func (n *node) join(m *member) *identity.Credentials {
	n.t.Helper()
	m.until("initialized", func(s *fsm.Snapshot) bool { return s.Trust() != nil })
	m.RenewOwnCertificate()
	if n.cluster.keys[n.row.ID] == nil {
		created, err := identity.New(api.RoleClient, n.row.ID)
		if err == nil {
			err = m.JoinOwnClient(asOwner(), n.row.Name, created)
		}
		if err != nil {
			n.t.Fatal(err)
		}
		n.cluster.keys[n.row.ID] = created
	}
	return n.cluster.keys[n.row.ID]
}

// connect opens a session with a server.
func (n *node) connect(m *member) {
	n.t.Helper()
	ctx := asOwner()
	credentials := n.join(m)
	conn, err := n.cluster.net.Host(n.row.Address).Dial(ctx, m.cfg.Advertise)
	if err == nil {
		conn, err = credentials.Connect(ctx, conn, identity.ProtocolClient, credentials.VerifyServer)
	}
	if err != nil {
		n.t.Fatal(err)
	}
	n.session, err = session.Dial(ctx, conn,
		session.Hello{Role: api.RoleClient, Sender: n.row.ID, Incarnation: n.row.Incarnation})
	if err != nil {
		n.t.Fatal(err)
	}
	n.server, n.serving = m, make(chan error, 1)
	s, serving := n.session, n.serving
	go func() { serving <- s.Serve(ctx, session.Handler{HTTP: rpc.NewWorkerHandler(n.worker)}) }()
	n.t.Cleanup(func() { s.Close(); <-serving; serving <- nil })
}

// disconnect closes the session and waits for its goroutine.
func (n *node) disconnect() {
	n.session.Close()
	err := <-n.serving
	n.serving <- err
}

func (n *node) dispatcher() rpc.Dispatcher { return rpc.NewDispatcher(n.session.Call) }

// register registers the node through a server.
func (n *node) register(leader *member, inventory ...rpc.InventoryItem) *rpc.RegistrationAnswer {
	n.t.Helper()
	row := n.row
	resp, err := leader.Register(context.Background(),
		&rpc.Registration{Node: &row, Index: n.index, Epoch: n.epoch, Inventory: inventory})
	if err != nil {
		n.t.Fatal(err)
	}
	n.epoch = resp.Epoch
	return resp
}

// poll returns the changes since the previous poll.
func (n *node) poll() *rpc.PollAnswer {
	n.t.Helper()
	resp, err := n.dispatcher().Poll(context.Background(),
		&rpc.PollRequest{Node: n.row.ID, Incarnation: n.row.Incarnation, Epoch: n.epoch, Index: n.index})
	if err != nil {
		n.t.Fatal(err)
	}
	n.index = resp.Index
	return resp
}

// run reports all assignments as running.
func (n *node) run(leader *member, assignments []api.Assignment) *rpc.ReportAnswer {
	n.t.Helper()
	r := &rpc.Report{Node: n.row.ID, Incarnation: n.row.Incarnation}
	for _, a := range assignments {
		r.Statuses = append(r.Statuses, api.AllocationStatus{ID: a.ID, Seq: a.Seq + 1, Phase: api.PhaseRunning,
			StartedAt: 1})
	}
	resp, err := leader.Report(context.Background(), r)
	if err != nil {
		n.t.Fatal(err)
	}
	return resp
}

// worker answers the requests that servers send to a node.
type worker struct{}

func (worker) Ping(context.Context) error                   { return nil }
func (worker) Stats(context.Context) (*api.NodeLoad, error) { return &api.NodeLoad{CPU: 1}, nil }
func (worker) Facts(context.Context, *api.FactsRequest) (*api.MachineFacts, error) {
	return &api.MachineFacts{}, nil
}
func (worker) Usage(_ context.Context, ids []api.ID) (all []api.AllocationUsage, err error) {
	for _, id := range ids {
		all = append(all, api.AllocationUsage{ID: id, Usage: api.Usage{CPU: 10, Memory: 20}})
	}
	return all, nil
}
func (worker) SetEdgeMode(context.Context, api.EdgeMode) error { return nil }

func (worker) RequestSamples(context.Context, string) ([]api.RequestSample, error) {
	return nil, nil
}

func (worker) AccessLog(context.Context, *rpc.AccessLogQuery) (*rpc.AccessLog, error) {
	return &rpc.AccessLog{}, nil
}

func (worker) History(context.Context, rpc.HistoryQuery) (*rpc.History, error) {
	return &rpc.History{}, nil
}

func (worker) RequestTotals(context.Context, []string) (map[string]rpc.RequestTotal, error) {
	return nil, api.Errorf(api.CodeNotSupported, "this node has no edge process")
}
func (worker) Logs(_ context.Context, id api.ID, _ api.LogRequest) (io.ReadCloser, error) {
	return io.NopCloser(strings.NewReader(fmt.Sprintf("log of %d\n", id))), nil
}

func (worker) EphemeralDisk(_ context.Context, id api.ID, taken bool) (io.ReadCloser, error) {
	if taken {
		return nil, nil
	}
	return io.NopCloser(strings.NewReader(fmt.Sprintf("data of %d", id))), nil
}

func (worker) LookUpTag(context.Context, api.TagQuery) (*api.TagAnswer, error) {
	return nil, api.Errorf(api.CodeNotSupported, "not supported by the fake node")
}

func (worker) ImageData(context.Context, []api.ID) ([]api.ImageData, error) { return nil, nil }

func (worker) SendVolume(context.Context, string) (io.ReadCloser, error) {
	return nil, api.Errorf(api.CodeNotSupported, "not supported by the fake node")
}

func (worker) BackUpVolume(context.Context, rpc.BackupOrder, http.Handler,
	func(api.VolumeBackupProgress)) (*rpc.BackupResult, error) {
	return nil, api.Errorf(api.CodeNotSupported, "not supported by the fake node")
}

func (worker) RestoreVolume(context.Context, rpc.RestoreOrder, http.Handler) error {
	return api.Errorf(api.CodeNotSupported, "not supported by the fake node")
}

func (worker) ReceiveVolume(context.Context, api.VolumeChange, io.Reader) error {
	return api.Errorf(api.CodeNotSupported, "not supported by the fake node")
}

func (worker) Volume(context.Context, api.VolumeChange) (*api.VolumeDone, error) {
	return nil, api.Errorf(api.CodeNotSupported, "not supported by the fake node")
}

func (worker) Exec(context.Context, api.ID, api.ExecRequest) (io.ReadWriteCloser, error) {
	return nil, api.Errorf(api.CodeConflict, "not supported by the fake node")
}
