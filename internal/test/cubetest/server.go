package cubetest

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cube/agent"
	"cube/agent/join"
	"cube/agent/server"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/session"
)

// Server is an agent without a client, together with the subsystems of its current run.
type Server struct {
	*Agent
	*server.Server
	Config  server.Config
	Cluster *Cluster
	T       *testing.T

	changes []func(*server.Config)
	held    atomic.Pointer[chan struct{}] // set while Hold is in effect; closed to resume
}

// An Option changes how a Server starts. Without any, it forms a cluster of its own.
type Option func(*Server)

// Joining makes the server look for the cluster of the first two machines. To get in, it needs Server.Invite.
func Joining(s *Server) {
	s.cfg.Join = []string{IP(1), IP(2)}
	s.cfg.Server.AfterApply = s.Cluster.stateChecker.forServer(s.Name)
}

// Alone undoes Joining for the next start, for a server whose log will differ from the others'.
func Alone(s *Server) {
	s.cfg.Join = nil
	s.cfg.Server.BootstrapExpect = 0
	s.cfg.Server.AfterApply = nil
}

// Expect makes the server wait until n servers can form a cluster.
func Expect(n int) Option {
	return func(s *Server) {
		Joining(s)
		s.cfg.Server.BootstrapExpect = n
	}
}

// Dev makes the server behave as it does with -dev.
func Dev(s *Server) { With(func(cfg *server.Config) { cfg.Dev = true })(s) }

// With changes the server's configuration.
func With(change func(*server.Config)) Option {
	return func(s *Server) { s.changes = append(s.changes, change) }
}

// IP returns the address of the n-th machine.
func IP(n int) string { return fmt.Sprintf("10.0.0.%d", n) }

// Empty is like New, but starts no agents.
func Empty(t *testing.T) *Cluster { return New(t, 0, 0) }

// StartServer starts a server on the n-th machine. When the test ends, the server is stopped and its state checked.
func (c *Cluster) StartServer(n int, name string, options ...Option) *Server {
	c.t.Helper()
	s := &Server{Agent: c.agent(c.dir, name, IP(n)), Cluster: c, T: c.t}
	s.cfg.Network = host{Host: c.Net.Host(s.IP), remote: true}
	c.enableServer(s.Agent, 0)
	Alone(s)
	for _, apply := range options {
		apply(s)
	}
	s.cfg.Server.Customize = s.customize
	s.started = func(a *agent.Agent) { s.Server = a.Server() }
	s.Start()
	c.added = append(c.added, s)
	c.t.Cleanup(func() {
		c.finish(s.Agent)
		for _, err := range fsm.Check(s.Snapshot()) {
			c.t.Errorf("the state of server %s is invalid: %v", name, err)
		}
	})
	return s
}

func (s *Server) customize(cfg *server.Config) {
	check := cfg.AfterApply
	cfg.AfterApply = func(state *fsm.Snapshot) {
		if check != nil {
			check(state)
		}
		if resumed := s.held.Load(); resumed != nil {
			<-*resumed
		}
	}
	for _, change := range s.changes {
		change(cfg)
	}
	s.Config = *cfg
}

// StartThree starts three servers that form a cluster.
func (c *Cluster) StartThree(options ...Option) (servers []*Server) {
	for n := 1; n <= 3; n++ {
		servers = append(servers, c.StartServer(n, fmt.Sprint("s", n), append([]Option{Expect(3)}, options...)...))
	}
	return servers
}

// Credentials opens or creates the credentials of a server that isn't running.
func (c *Cluster) Credentials(name string) *identity.Credentials {
	c.t.Helper()
	credentials, err := identity.Open(filepath.Join(c.dir, name, "server"), api.RoleServer, "")
	if err != nil {
		c.t.Fatal(err)
	}
	return credentials
}

// Gossip makes all Servers hear this about a member, whether it is true or not.
func (c *Cluster) Gossip(m api.Member) {
	for _, s := range c.added {
		heard := make(chan model.MemberEvent, 1)
		heard <- model.MemberEvent{Member: m}
		close(heard)
		if err := s.Roster.Run(context.Background(), heard); err != nil {
			c.t.Fatal(err)
		}
	}
}

// ID returns the server's Raft ID.
func (s *Server) ID() string { return s.Replica.ID() }

// Snapshot returns the server's current state.
func (s *Server) Snapshot() *fsm.Snapshot { return s.Replica.Snapshot() }

// Hold blocks the server after it has applied one more entry, until release is called.
func (s *Server) Hold() (release func()) {
	resumed := make(chan struct{})
	s.held.Store(&resumed)
	return func() {
		s.held.Store(nil)
		close(resumed)
	}
}

// Invite makes the named server a member of the cluster that s leads, before that server starts.
func (s *Server) Invite(name string) error {
	ctx := AsOwner()
	created, err := s.Membership.InviteMachines(ctx, api.NodeInvitationRequest{Role: api.RoleServer}, api.WriteMeta{})
	if err != nil {
		return err
	}
	invitation, _ := identity.ParseInvitation(created.Invitation)
	j := &join.Joiner{Credentials: s.Cluster.Credentials(name), Dial: s.Config.Dial}
	return j.WithInvitation(ctx, []string{s.Config.Advertise}, invitation)
}

// LeaderOf waits until one of up to three servers is a leader that has caught up.
func LeaderOf(servers ...*Server) *Server {
	servers[0].T.Helper()
	deadline := time.After(time.Minute)
	for {
		var changed [3]<-chan struct{}
		for i, s := range servers {
			changed[i] = s.Replica.LeaderChanged()
		}
		for _, s := range servers {
			if l := s.Replica.Leadership(); l != nil && l.Context().Err() == nil { // One that restarts is about to end.
				return s
			}
		}
		select {
		case <-changed[0]:
		case <-changed[1]:
		case <-changed[2]:
		case <-deadline:
			servers[0].T.Fatal("no leader after a minute")
		}
	}
}

// Successors returns the other servers, in the order in which they try to succeed the leader.
func Successors(members []*Server, leader *Server) []*Server {
	others := slices.DeleteFunc(slices.Clone(members), func(m *Server) bool { return m == leader })
	slices.SortFunc(others, func(a, b *Server) int { return strings.Compare(a.ID(), b.ID()) })
	return others
}

// RestartLeadership resets the leader state of s, as if it had just been elected.
func (s *Server) RestartLeadership() {
	first := s.Replica.Leadership()
	first.Restart()
	s.LeadsAfter(first)
}

// LeadsAfter waits until s is the leader and has replaced the given leader state with a new one.
func (s *Server) LeadsAfter(first *replica.Leadership) {
	for {
		changed := s.Replica.LeaderChanged()
		if t := s.Replica.Leadership(); t != nil && t != first {
			return
		}
		<-changed
	}
}

// Until waits up to a minute of virtual time for s's state to satisfy ok.
func (s *Server) Until(what string, ok func(*fsm.Snapshot) bool) {
	s.T.Helper()
	deadline := time.After(time.Minute)
	for {
		changed := s.Replica.Watch(fsm.WatchKey{Table: fsm.TableAny})
		if ok(s.Snapshot()) {
			return
		}
		select {
		case <-changed:
		case <-deadline:
			s.T.Fatalf("timed out after a minute: not %s", what)
		}
	}
}

// Job returns a service with one task.
func Job(name string, count int) *api.Job {
	task := api.DefaultTask(name)
	task.Count, task.Image = count, "hello"
	return &api.Job{Name: name, Type: api.JobService, Priority: api.DefaultPriority, Tasks: []*api.Task{task}}
}

// Register submits a job as the owner.
func (s *Server) Register(j *api.Job) *api.Registered {
	s.T.Helper()
	r, err := s.Jobs.RegisterJobs(AsOwner(), api.Submission{Job: j}, api.WriteMeta{})
	if err != nil {
		s.T.Fatal(err)
	}
	return r
}

// SetSecret stores a secret as the owner.
func (s *Server) SetSecret(name, value string) {
	t := s.T
	t.Helper()
	if _, err := s.Secrets.SetSecret(AsOwner(), name, []byte(value), api.WriteMeta{}); err != nil {
		t.Fatal(err)
	}
}

// SaveSnapshot returns a snapshot of the leader's state.
func (s *Server) SaveSnapshot() []byte {
	s.T.Helper()
	r, err := s.Snapshots.SaveSnapshot(AsOwner())
	if err != nil {
		s.T.Fatal(err)
	}
	defer r.Close()
	b, err := io.ReadAll(r)
	if err != nil {
		s.T.Fatal(err)
	}
	return b
}

// SayHello connects to s with the given credentials and returns the result of the handshake.
func (s *Server) SayHello(c *identity.Credentials, h session.Hello) error {
	ctx := AsOwner()
	conn, err := s.Cluster.Net.Host(IP(200)).Dial(ctx, s.Config.Advertise)
	if err == nil {
		conn, err = c.Connect(ctx, conn, identity.ProtocolClient, func(identity.Peer) error { return nil })
	}
	if err != nil {
		s.T.Fatal(err)
	}
	defer conn.Close()
	h.Role, h.Sender = cmp.Or(h.Role, c.Self().Role), cmp.Or(h.Sender, c.Self().ID)
	h.StateVersions = fsm.StateVersions()
	if h.Protocol == session.Raft {
		_, err = session.DialRaw(ctx, conn, h)
	} else {
		_, err = session.Dial(ctx, conn, h)
	}
	return err
}

// RefusalCount returns the number of refusals in the server's audit log.
func (s *Server) RefusalCount() (n int) {
	page, err := s.Audit.Refusals(AsOwner(), &api.AuditQuery{Limit: api.MaxAuditLimit})
	if err != nil {
		s.T.Fatal(err)
	}
	for _, e := range page.Entries {
		n += e.Count
	}
	return n
}

// WantCode checks the code of an error. An empty code stands for no error.
func WantCode(t *testing.T, err error, code api.Code) {
	t.Helper()
	if api.CodeOf(err) != code {
		t.Errorf("want error code %q, got %q: %v", code, api.CodeOf(err), err)
	}
}

// WantWords checks that an error contains the words.
func WantWords(t *testing.T, err error, words string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), words) {
		t.Errorf("got %v, want an error with %q", err, words)
	}
}

// RestoreSnapshot restores a snapshot without its recovery key, and waits until s leads again.
func (s *Server) RestoreSnapshot(snapshot []byte) {
	s.T.Helper()
	first := s.Replica.Leadership()
	err := s.Snapshots.RestoreSnapshot(AsOwner(), bytes.NewReader(snapshot), api.RestoreOptions{WithoutKey: true},
		api.WriteMeta{})
	if err != nil {
		s.T.Fatal(err)
	}
	s.LeadsAfter(first)
}
