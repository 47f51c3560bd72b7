package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"cube/api"
	"cube/client/core/link"
	"cube/client/core/state"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// servers is an in-memory cluster for the client's tests. It stores allocations, answers polls and inventories, and
// accepts statuses according to the rules of model.AllocationStatus.
type servers struct {
	mu         sync.Mutex
	cluster    string
	epoch      uint32
	held       bool
	index      uint64
	jobs       map[state.SpecKey]*api.Job
	rows       map[api.ID]*row
	nodes      map[string]*api.Node
	down       map[string]bool // addresses that refuse connections
	silent     map[string]bool // addresses that accept connections but never answer
	leading    map[string]bool // false for servers that have no leader
	failing    error           // error that every call returns
	spacing    time.Duration
	excess     map[string]float64 // fraction of nodes that should leave, by address
	busy       map[string]bool    // addresses whose servers ask nodes to move to other servers
	conns      map[*memConn]bool
	changed    chan struct{}
	seen       []model.AllocationStatus // every accepted status, in order
	unready    bool                     // a registration has found leftovers, and no report with Ready has followed
	enrolled   []rpc.Registration
	reports    int
	anew       bool // the next registration asks the node to report everything again
	unreported int  // allocations that had not been reported again when a report with Ready arrived
}

// row is the servers' record of an allocation.
type row struct {
	model.Assignment
	node   string
	index  uint64
	status model.AllocationStatus
}

func newServers() *servers {
	return &servers{cluster: "c0ffee", epoch: 1, index: 1, jobs: map[state.SpecKey]*api.Job{}, rows: map[api.ID]*row{},
		nodes: map[string]*api.Node{},
		down:  map[string]bool{}, silent: map[string]bool{}, leading: map[string]bool{}, conns: map[*memConn]bool{},
		changed: make(chan struct{})}
}

func decodeJob(b []byte) (*api.Job, error) {
	var j api.Job
	return &j, json.Unmarshal(b, &j)
}

// change calls f with a new index and then wakes all polls.
func (s *servers) change(f func(index uint64)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.index++
	f(s.index)
	close(s.changed)
	s.changed = make(chan struct{})
}

// place assigns an instance of the job's only task to the node.
func (s *servers) place(node string, job *api.Job, slot uint32, ports ...api.PortBinding) api.ID {
	return s.placeWith(node, job, slot, nil, ports...)
}

// placeWith assigns an instance with devices.
func (s *servers) placeWith(node string, job *api.Job, slot uint32, devices []api.DeviceClaim,
	ports ...api.PortBinding) api.ID {
	return s.placeAs(node, job, model.Assignment{Slot: slot, Ports: ports, Devices: devices})
}

// placeAs assigns an instance with the given fields.
func (s *servers) placeAs(node string, job *api.Job, a model.Assignment) api.ID {
	s.change(func(index uint64) {
		s.jobs[state.SpecKey{Job: job.Name, Version: job.Version}] = job
		a.ID, a.Job, a.Version = api.MakeID(s.epoch, uint32(index)), job.Name, job.Version
		a.Task = cmp.Or(a.Task, job.Tasks[0].Name)
		s.rows[a.ID] = &row{node: node, index: index, Assignment: a}
	})
	return a.ID
}

func (s *servers) stop(id api.ID) {
	s.change(func(index uint64) { s.rows[id].Desired, s.rows[id].index = api.DesiredStop, index })
}

func (s *servers) stopNow(id api.ID) {
	s.change(func(index uint64) {
		w := s.rows[id]
		w.Desired = api.DesiredStop
		w.SkipShutdownDelay = true
		w.index = index
	})
}

func (s *servers) status(id api.ID) model.AllocationStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.rows[id]; r != nil {
		return r.status
	}
	return model.AllocationStatus{}
}

// history returns all statuses of an allocation.
func (s *servers) history(id api.ID) (out []model.AllocationStatus) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, st := range s.seen {
		if st.ID == id {
			out = append(out, st)
		}
	}
	return out
}

func (s *servers) set(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

// of reads a value while holding the lock.
func of[T any](s *servers, read func(s *servers) T) T {
	s.mu.Lock()
	defer s.mu.Unlock()
	return read(s)
}

func (s *servers) nodeIsReady() bool { return of(s, func(s *servers) bool { return !s.unready }) }
func (s *servers) reportCount() int  { return of(s, func(s *servers) int { return s.reports }) }

// registrations returns copies of all registrations, in order.
func (s *servers) registrations() []rpc.Registration {
	return of(s, func(s *servers) []rpc.Registration { return slices.Clone(s.enrolled) })
}

// node returns the latest description of a node.
func (s *servers) node(id string) *api.Node {
	return of(s, func(s *servers) *api.Node { return s.nodes[id] })
}

// shut closes all sessions to addr and refuses new ones until open is called.
func (s *servers) shut(addr string) {
	s.mu.Lock()
	s.down[addr] = true
	var ended []*memConn
	for c := range s.conns {
		if c.addr == addr {
			ended = append(ended, c)
		}
	}
	s.mu.Unlock()
	for _, c := range ended {
		_ = c.Close()
	}
}

func (s *servers) open(addr string) { s.set(func() { delete(s.down, addr) }) }

func (s *servers) connect(ctx context.Context, addr string, h link.Hello) (link.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.down[addr] {
		return nil, api.Errorf(api.CodeUnavailable, "%s does not answer", addr)
	}
	if h.ClusterID != "" && h.ClusterID != s.cluster {
		return nil, api.Errorf(api.CodeConflict, "%s is of another cluster", addr)
	}
	c := &memConn{s: s, addr: addr, done: make(chan struct{})}
	s.conns[c] = true
	return c, nil
}

// memConn is an in-memory session with one of the servers.
type memConn struct {
	s    *servers
	addr string
	once sync.Once
	done chan struct{}
}

func (c *memConn) Done() <-chan struct{} { return c.done }

// Heard returns the current time, as if the server were always sending data.
func (c *memConn) Heard() time.Time { return time.Now() }

// Probe ends the session after a while if the server does not respond, as in a real session.
func (c *memConn) Probe() {
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	if c.s.silent[c.addr] {
		time.AfterFunc(3*time.Second, func() { c.Close() })
	}
}

// hang blocks while the server is unresponsive.
func (c *memConn) hang(ctx context.Context) {
	c.s.mu.Lock()
	silent := c.s.silent[c.addr]
	c.s.mu.Unlock()
	if silent {
		select {
		case <-c.done:
		case <-ctx.Done():
		}
	}
}

func (c *memConn) Close() error {
	c.once.Do(func() {
		close(c.done)
		c.s.set(func() { delete(c.s.conns, c) })
	})
	return nil
}

func (c *memConn) usable() error {
	select {
	case <-c.done:
		return net.ErrClosed
	default:
	}
	return c.s.failing
}

func (c *memConn) Register(ctx context.Context, r *rpc.Registration) (*rpc.RegistrationAnswer, error) {
	c.hang(ctx)
	s := c.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := c.usable(); err != nil {
		return nil, err
	}
	if leads, told := s.leading[c.addr]; told && !leads {
		return nil, api.Errorf(api.CodeNoLeader, "server %s has no known leader", c.addr)
	}
	s.enrolled = append(s.enrolled, *r)
	s.nodes[r.Node.ID] = r.Node
	a := &rpc.RegistrationAnswer{ClusterID: s.cluster, Epoch: s.epoch, Index: s.index, Redirect: s.busy[c.addr]}
	for _, item := range r.Inventory {
		v := model.DirectiveUnknown
		if s.held {
			v = model.DirectiveHold
		}
		if w := s.rows[item.ID]; w != nil && w.node == r.Node.ID {
			v = model.DirectiveRun
			switch {
			case w.SkipShutdownDelay || w.status.Phase.Terminal():
				v = model.DirectiveStop
			case w.Desired == api.DesiredStop:
				v = model.DirectiveShutdown
			}
		}
		if v == model.DirectiveStop || v == model.DirectiveUnknown {
			s.unready = true
		}
		a.Directives = append(a.Directives, v)
	}
	if s.anew {
		s.anew = false
		a.Resend = true
		s.unready = true
		for _, w := range s.rows {
			w.status.Seq, w.status.Health = 0, api.HealthUnknown
		}
	}
	a.Ready = !s.unready
	return a, nil
}

func (c *memConn) Poll(ctx context.Context, r *rpc.PollRequest) (*rpc.PollAnswer, error) {
	s := c.s
	timeout := time.NewTimer(time.Minute)
	defer timeout.Stop()
	for {
		s.mu.Lock()
		if err := c.usable(); err != nil {
			s.mu.Unlock()
			return nil, err
		}
		a := s.news(r)
		if leads, told := s.leading[c.addr]; told && !leads {
			a.NoLeader = true
		}
		a.Excess, a.Redirect = s.excess[c.addr], s.busy[c.addr]
		changed := s.changed
		s.mu.Unlock()
		if len(a.Assignments) > 0 || a.NoLeader || a.Epoch != r.Epoch {
			return a, nil
		}
		select {
		case <-changed:
		case <-timeout.C:
			return a, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-c.done:
			return nil, net.ErrClosed
		}
	}
}

// news returns the changes for the node since the index in the request. The caller must hold mu.
func (s *servers) news(r *rpc.PollRequest) *rpc.PollAnswer {
	a := &rpc.PollAnswer{Epoch: s.epoch, Index: s.index}
	sent := map[state.SpecKey]bool{}
	for _, w := range s.rows {
		if w.node != r.Node || w.index <= r.Index || (r.Index == 0 && w.status.Phase.Terminal()) {
			continue
		}
		x := w.Assignment
		x.Restarts = w.status.Restarts
		x.Phase = w.status.Phase
		x.Seq = w.status.Seq
		a.Assignments = append(a.Assignments, x)
		key := state.SpecKey{Job: w.Job, Version: w.Version}
		if x.Desired == api.DesiredRun && !sent[key] {
			sent[key] = true
			body, _ := json.Marshal(s.jobs[key])
			a.Specs = append(a.Specs, rpc.JobSpec{Job: key.Job, Version: key.Version, Body: body})
		}
	}
	slices.SortFunc(a.Assignments, func(x, y model.Assignment) int { return cmp.Compare(x.ID, y.ID) })
	return a
}

func (c *memConn) Report(ctx context.Context, r *rpc.Report) (*rpc.ReportAnswer, error) {
	c.hang(ctx)
	s := c.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := c.usable(); err != nil {
		return nil, err
	}
	s.reports++
	if r.Ready {
		s.unready = false
	}
	a := &rpc.ReportAnswer{Index: s.index, Spacing: s.spacing}
	for _, st := range r.Statuses {
		w := s.rows[st.ID]
		switch {
		case w == nil || w.node != r.Node:
			a.Unknown = append(a.Unknown, st.ID)
		case st.Seq > w.status.Seq && ((w.status.Phase == st.Phase && w.status.Restarts == st.Restarts &&
			!st.Phase.Terminal()) ||
			model.ProgressLess(w.status.Restarts, w.status.Phase, st.Restarts, st.Phase)):
			w.status = st
			s.seen = append(s.seen, st)
		}
	}
	for _, w := range s.rows {
		if r.Ready && w.node == r.Node && w.status.Seq == 0 {
			s.unreported++
		}
	}
	return a, nil
}

func (c *memConn) AllocationSecrets(context.Context, *rpc.SecretQuery) (*rpc.SecretAnswer, error) {
	return nil, api.Errorf(api.CodeNotFound, "no secrets")
}

func (c *memConn) ImageManifest(context.Context, rpc.ImageRequest) (*api.ImageManifest, error) {
	return nil, api.Errorf(api.CodeNotFound, "no images")
}

func (c *memConn) OpenImageBlob(context.Context, rpc.ImageRequest, string) (io.ReadCloser, error) {
	return nil, api.Errorf(api.CodeNotFound, "no images")
}

func (c *memConn) PurgedJobs(context.Context, *rpc.PurgeQuery) (*rpc.PurgeAnswer, error) {
	return &rpc.PurgeAnswer{}, nil
}

func (c *memConn) ReportRoutes(context.Context, *rpc.RouteReport) (*struct{}, error) {
	return &struct{}{}, nil
}

func (c *memConn) ReportRefusals(context.Context, *rpc.RefusalReport) (*rpc.RefusalAnswer, error) {
	return &rpc.RefusalAnswer{}, nil
}

func (c *memConn) NeededImages(context.Context, *rpc.ImageQuery) (*rpc.ImageAnswer, error) {
	return &rpc.ImageAnswer{}, nil
}

func (c *memConn) TunnelPeers(context.Context, *rpc.PeersRequest) (*rpc.PeersUpdate, error) {
	return nil, errors.ErrUnsupported
}

func (c *memConn) Follow(context.Context, *rpc.FollowRequest) (*rpc.RoutingUpdate, error) {
	return &rpc.RoutingUpdate{}, nil
}
