package server

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-chi/chi/v5"
	"github.com/hashicorp/go-hclog"

	"cube/agent/join"
	"cube/agent/server/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/httpio"
	"cube/internal/lib/identity"
	"cube/internal/lib/rpc"
	"cube/internal/lib/session"
	"cube/internal/memnet"
)

type cluster struct {
	t     *testing.T
	net   *memnet.Network
	board *board
	log   hclog.Logger
	keys  map[string]*identity.Credentials // by label and by server ID
}

// member is a running server.
type member struct {
	*Server
	cluster *cluster
	ip, dir string
	stop    context.CancelFunc
	ended   chan error
	held    atomic.Pointer[chan struct{}] // set while hold is in effect; closed to resume
}

// hold blocks the server after it has applied one more entry, until release is called.
func (m *member) hold() (release func()) {
	c := make(chan struct{})
	m.held.Store(&c)
	return func() {
		m.held.Store(nil)
		close(c)
	}
}

func (m *member) pass(*fsm.Snapshot) {
	if c := m.held.Load(); c != nil {
		<-*c
	}
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{t: t, net: memnet.New(1), board: newBoard(), log: hclog.NewNullLogger(),
		keys: map[string]*identity.Credentials{}}
	if testing.Verbose() {
		c.log = hclog.New(&hclog.LoggerOptions{Level: hclog.Debug, Output: os.Stderr})
	}
	t.Cleanup(c.net.Close)
	return c
}

func ip(n int) string { return fmt.Sprintf("10.0.0.%d", n) }

// credentials returns the credentials of the server with the given label or ID, and creates them on first use.
func (c *cluster) credentials(label string) *identity.Credentials {
	if c.keys[label] == nil {
		created, err := identity.New(api.RoleServer, "")
		if err != nil {
			c.t.Fatal(err)
		}
		c.keys[label], c.keys[created.Self().ID] = created, created
	}
	return c.keys[label]
}

// invite lets the server with the given label join the cluster that m leads.
func (m *member) invite(label string) error {
	ctx := asOwner()
	created, err := m.InviteMachines(ctx, api.NodeInvitationRequest{Role: api.RoleServer}, api.WriteMeta{})
	if err != nil {
		return err
	}
	invitation, _ := identity.ParseInvitation(created.Invitation)
	j := &join.Joiner{Credentials: m.cluster.credentials(label), Dial: m.cfg.Dial}
	return j.WithInvitation(ctx, []string{m.cfg.Advertise}, invitation)
}

// open creates the n-th server without running it.
func (c *cluster) open(n int, id, dir string, change func(*Config)) (*Server, error) {
	host := c.net.Host(ip(n))
	listener, err := host.Listen(net.JoinHostPort(ip(n), "5556"))
	if err != nil {
		c.t.Fatal(err)
	}
	cfg := Config{
		Credentials: c.credentials(id), Name: fmt.Sprintf("server-%d", n), Version: "test", DataDir: dir,
		Listener: listener, Dial: host.Dial, Advertise: listener.Addr().String(),
		Logger: c.log.Named(id),
	}
	if change != nil {
		change(&cfg)
	}
	id = cfg.Credentials.Self().ID
	m := api.Member{ID: id, Name: cfg.Name, Role: api.RoleServer, Status: api.MemberAlive, RPCAddr: cfg.Advertise,
		Expect: cfg.BootstrapExpect, StateVersions: fsm.StateVersions()}
	cfg.Membership = c.board.sit(m)
	s, err := New(cfg)
	if err != nil {
		listener.Close()
	}
	return s, err
}

// start runs the n-th server. When the test ends, the server is stopped and its state checked.
func (c *cluster) start(n int, id, dir string, change func(*Config)) *member {
	c.t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	m := &member{cluster: c, ip: ip(n), dir: dir, stop: stop, ended: make(chan error, 1)}
	s, err := c.open(n, id, dir, func(cfg *Config) {
		cfg.AfterApply = m.pass
		if change != nil {
			change(cfg)
		}
	})
	if err != nil {
		c.t.Fatal(err)
	}
	m.Server = s
	go func() { m.ended <- s.Run(ctx, handler(s)) }()
	c.t.Cleanup(func() {
		if err := m.halt(); err != nil {
			c.t.Errorf("server %s failed: %v", id, err)
		}
		for _, err := range fsm.Check(s.Snapshot()) {
			c.t.Errorf("the state of server %s is invalid: %v", id, err)
		}
	})
	return m
}

// halt stops the server gracefully.
func (m *member) halt() error {
	m.stop()
	err := <-m.ended
	m.ended <- nil // for the next call of halt
	return err
}

// kill disconnects the server from the network and then stops it. To the others, this looks like a killed process.
func (m *member) kill() {
	m.cluster.net.Crash(m.ip, memnet.Reset)
	m.cluster.board.setStatus(m.cfg.ID, api.MemberFailed)
	m.halt() // returns some network error
}

// three starts three servers that bootstrap a cluster.
func (c *cluster) three() []*member {
	var out []*member
	for n := 1; n <= 3; n++ {
		out = append(out, c.start(n, fmt.Sprintf("s%d", n), c.t.TempDir(), func(cfg *Config) {
			cfg.BootstrapExpect, cfg.Joining = 3, n > 1
		}))
	}
	return out
}

// leaderOf waits until one of the servers is a leader that has caught up.
func leaderOf(members ...*member) *member {
	for {
		changed := make([]<-chan struct{}, 3)
		for i, m := range members {
			changed[i] = m.LeaderChanged()
		}
		for _, m := range members {
			if l := m.Leadership(); l != nil && l.Context().Err() == nil { // One that restarts is about to end.
				return m
			}
		}
		select {
		case <-changed[0]:
		case <-changed[1]:
		case <-changed[2]:
		}
	}
}

// renew resets the leader state of m, as if it had just been elected.
func (m *member) renew() {
	first := m.Leadership()
	first.Restart()
	m.leadsAfter(first)
}

// leadsAfter waits until m is the leader and has replaced the given leader state with a new one.
func (m *member) leadsAfter(first *replica.Leadership) {
	for {
		changed := m.LeaderChanged()
		if t := m.Leadership(); t != nil && t != first {
			return
		}
		<-changed
	}
}

// until waits up to a minute of virtual time for m's state to satisfy ok.
func (m *member) until(what string, ok func(*fsm.Snapshot) bool) {
	m.cluster.t.Helper()
	deadline := time.After(time.Minute)
	for {
		changed := m.Watch(fsm.WatchKey{Table: fsm.TableAny})
		if ok(m.Snapshot()) {
			return
		}
		select {
		case <-changed:
		case <-deadline:
			m.cluster.t.Fatalf("timed out after a minute: not %s", what)
		}
	}
}

// handler serves a server's sessions as an agent does, but without forwarding.
func handler(s *Server) session.Handler {
	r := chi.NewRouter()
	r.HandleFunc("/v1/relay/{node}/*", func(w http.ResponseWriter, req *http.Request) {
		rt, ok := s.NodeTransport(chi.URLParam(req, "node"))
		if !ok {
			httpio.WriteError(w, api.Errorf(api.CodeUnavailable, "no session with this node"))
			return
		}
		out := req.Clone(req.Context())
		out.RequestURI, out.URL.Scheme, out.URL.Host, out.URL.Path = "", "http", "node", "/"+chi.URLParam(req, "*")
		resp, err := rt.RoundTrip(out)
		if err != nil {
			httpio.WriteError(w, err)
			return
		}
		defer resp.Body.Close()
		for k, v := range resp.Header {
			w.Header()[k] = v
		}
		w.WriteHeader(resp.StatusCode)
		io.Copy(w, resp.Body)
	})
	r.Mount("/", apiAs(s, api.Caller{Name: "server", Owner: true}))
	return session.Handler{HTTP: r, Call: rpc.NewHandler(s, s, func(ctx context.Context) (api.Role, string) {
		h, _ := session.From(ctx)
		return h.Role, h.Sender
	})}
}

func job(name string, count int) *api.Job {
	task := api.DefaultTask(name)
	task.Count, task.Image = count, "hello"
	return &api.Job{Name: name, Type: api.JobService, Priority: api.DefaultPriority, Tasks: []*api.Task{task}}
}

func (m *member) register(j *api.Job) *api.Registered {
	m.cluster.t.Helper()
	r, err := m.RegisterJobs(asOwner(), api.Submission{Job: j}, api.WriteMeta{})
	if err != nil {
		m.cluster.t.Fatal(err)
	}
	return r
}

func wantCode(t *testing.T, err error, code api.Code) {
	t.Helper()
	if api.CodeOf(err) != code {
		t.Errorf("want error code %q, got %q: %v", code, api.CodeOf(err), err)
	}
}
