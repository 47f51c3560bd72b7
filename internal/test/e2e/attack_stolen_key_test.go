//go:build integration

package e2e

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"cube/api"
	"cube/api/rest"
	"cube/internal/model"
	"cube/internal/protocol/generation"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/rpc"
	"cube/internal/protocol/seal"
	"cube/internal/protocol/session"
	"cube/internal/test/waittest"
)

// stealKey returns a copy of an agent's credentials.
func stealKey(t *testing.T, p *process, role api.Role) *identity.Credentials {
	t.Helper()
	id, _ := os.ReadFile(filepath.Join(p.dir, "client", "node-id")) // servers don't need it
	text, err := os.ReadFile(filepath.Join(p.dir, string(role), identity.FileName))
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Dir(write(t, identity.FileName, string(text)))
	stolen, err := identity.Open(dir, role, strings.TrimSpace(string(id)))
	if err != nil || !stolen.Joined() {
		t.Fatalf("%s has no certificate: %v", p.name, err)
	}
	return stolen
}

func randomID() string {
	id := make([]byte, 16)
	rand.Read(id) // never fails
	return hex.EncodeToString(id)
}

// newKey returns the credentials of a machine that is not a member.
func newKey(t *testing.T, role api.Role) *identity.Credentials {
	t.Helper()
	key, err := identity.New(role, randomID())
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// certify replaces a certificate with one that is signed by the root in trust.
func certify(t *testing.T, c *identity.Credentials, trust *model.Trust, clusterKey *seal.Key, issued time.Time) {
	t.Helper()
	root, err := identity.OpenRoot(trust, clusterKey)
	if err != nil {
		t.Fatal(err)
	}
	chain, err := root.Issue(c.Self().Subject, c.Self().PublicKey, issued)
	if err := errors.Join(err, c.Install(&model.MemberCredentials{Chain: chain})); err != nil {
		t.Fatal(err)
	}
}

// inOtherCluster gives c a certificate from a new root.
func inOtherCluster(t *testing.T, c *identity.Credentials) *identity.Credentials {
	t.Helper()
	key := seal.NewKey()
	trust, err := identity.WithNewRoot(model.Trust{}, key, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	certify(t, c, &trust, key, time.Now())
	return c
}

func anyPeer(identity.Peer) error { return nil }

func wantCode(t *testing.T, what string, err error, want api.Code) {
	t.Helper()
	if api.CodeOf(err) != want {
		t.Errorf("%s: got %v, want code %q", what, err, want)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func connectAs(t *testing.T, c *identity.Credentials, protocol string) net.Conn {
	t.Helper()
	conn, err := c.Connect(t.Context(), dialTCP(t, tokenServer+":5556"), protocol, anyPeer)
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

func dialSession(t *testing.T, c *identity.Credentials) (*session.Session, error) {
	return session.Dial(t.Context(), connectAs(t, c, identity.ProtocolClient),
		session.Hello{Role: c.Self().Role, Sender: c.Self().ID, Incarnation: 1})
}

// openSession returns a session that is closed at the end of the test.
func openSession(t *testing.T, c *identity.Credentials) *session.Session {
	t.Helper()
	s, err := dialSession(t, c)
	if err != nil {
		t.Fatal(err)
	}
	go s.Serve(t.Context(), session.Handler{HTTP: http.NotFoundHandler()})
	return s
}

// denied returns the number of denied requests with the given action whose audit entry contains text.
func (c tokenCluster) denied(t *testing.T, action, text string) (count int) {
	t.Helper()
	page, err := c.up().AuditEntries(t.Context(), api.AuditQuery{Action: action, Result: api.AuditDenied, Limit: 1000})
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range page.Entries {
		if strings.Contains(e.Who+" "+e.Object+" "+e.Detail, text) {
			count += e.Count
		}
	}
	return count
}

// refused runs an attack. It must fail with the given code, and add to the audit entries with the action and text.
func (c tokenCluster) refused(t *testing.T, code api.Code, action, text string, attack func() error) {
	t.Helper()
	before := c.denied(t, action, text)
	err := attack()
	wantCode(t, action+" "+text, err, code)
	if c.denied(t, action, text) <= before {
		t.Errorf("no new %s entry with %q for: %v", action, text, err)
	}
}

// copiedKey registers as n2 while n2 is still running.
func (c tokenCluster) copiedKey(t *testing.T) {
	stolen := stealKey(t, c.clients[0], api.RoleClient)
	node := &api.Node{ID: stolen.Self().ID, Name: "copy", Incarnation: 1}
	_, err := rpc.NewDispatcher(openSession(t, stolen).Call).Register(t.Context(), &rpc.Registration{Node: node})
	if api.CodeOf(err) != api.CodeConflict || !strings.Contains(err.Error(), "already connected from "+tokenClient) {
		t.Errorf("got %v, want a conflict with the original's address", err)
	}
	claim := generation.Record{Address: netip.MustParseAddr("192.0.2.1"), Generation: 1 << 40}
	newer := generation.CheckIn{Claim: claim}
	if answer, err := newer.Send(t.Context(), openSession(t, stolen).Call); answer.Status != generation.Undecided {
		t.Errorf("a claim to be the newer machine got %+v, %v", answer, err)
	}
	if err := c.nodesReady(2); err != nil {
		t.Error(err)
	}
}

// falseIdentity connects with a certificate that doesn't authorize what the caller requests in its hello.
func (c tokenCluster) falseIdentity(t *testing.T) {
	stolen := stealKey(t, c.clients[0], api.RoleClient)
	n1, n2 := stealKey(t, c.servers[0], api.RoleClient).Self().ID, stolen.Self().ID
	const mismatch = "the certificate belongs to another machine"
	for _, attack := range []struct {
		with  *identity.Credentials
		hello session.Hello
		code  api.Code
		text  string
	}{
		{stolen, session.Hello{Role: api.RoleServer, Sender: n2}, api.CodeForbidden, mismatch},
		{stolen, session.Hello{Role: api.RoleClient, Sender: n1}, api.CodeForbidden, mismatch},
		{stolen, session.Hello{Role: api.RoleClient, Sender: n2, Protocol: session.Raft}, api.CodeForbidden,
			"clients cannot open Raft connections"},
		{inOtherCluster(t, stealKey(t, c.clients[0], api.RoleClient)), session.Hello{Role: api.RoleClient, Sender: n2},
			api.CodeUnauthenticated, "no valid certificate"},
	} {
		for _, protocol := range []string{identity.ProtocolClient, identity.ProtocolServer} {
			c.refused(t, attack.code, "machine.connect", attack.text, func() error {
				conn := connectAs(t, attack.with, protocol)
				if attack.hello.Protocol == session.Raft {
					return errorOf(session.DialRaw(t.Context(), conn, attack.hello))
				}
				return errorOf(session.Dial(t.Context(), conn, attack.hello))
			})
		}
	}
}

// callsForAnotherNode uses n2's session to try to access n1's instances and secrets, and to act as a server.
func (c tokenCluster) callsForAnotherNode(t *testing.T) {
	c.setSecret(0, "db", "for n1 only")
	t.Cleanup(func() { clearMemory(c.servers[0]) })
	c.does("task", "run", write(t, "db.hcl", `task "db" {
  image = "cube/hello:1"
  secret "db" {}
  update { min_healthy_time = "0s" }
  `+on("n1")+"}\n"))
	state, _ := c.savedState(c.saveSnapshot())
	n1 := stealKey(t, c.servers[0], api.RoleClient).Self().ID
	instances, _, err := c.up().JobAllocations(t.Context(), "db", api.Query{})
	if err != nil {
		t.Fatal(err)
	}
	victim, ok := state.Text().Parse(instances[0].ID)
	if !ok {
		t.Fatalf("invalid ID %q", instances[0].ID)
	}
	stolen := stealKey(t, c.clients[0], api.RoleClient)
	n2, s := stolen.Self().ID, openSession(t, stolen)
	node, peer, streams := rpc.NewDispatcher(s.Call), rpc.NewPeer(s.Call), rest.NewTransportClient(s.Transport())
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	incarnation := state.Node(n1).Incarnation
	poll := &rpc.PollRequest{Node: n1, Incarnation: incarnation}
	registration := &rpc.Registration{Node: &api.Node{ID: n1, Name: "hijacked", Incarnation: incarnation}}
	report := rpc.Report{Node: n1, Incarnation: incarnation,
		Statuses: []model.AllocationStatus{{ID: victim, Seq: 1000, Phase: api.PhaseFailed}}}
	secrets := func(as string, id api.ID) error {
		return errorOf(node.AllocationSecrets(ctx, &rpc.SecretQuery{Node: as, Allocation: id, Epoch: state.Epoch()}))
	}
	for call, attack := range map[string]func() error{
		"register": func() error { return errorOf(node.Register(ctx, registration)) },
		"poll":     func() error { return errorOf(node.Poll(ctx, poll)) },
		"follow":   func() error { return errorOf(node.Follow(ctx, &rpc.FollowRequest{Node: n1})) },
		"report":   func() error { return errorOf(node.Report(ctx, &report)) },
		"images":   func() error { return errorOf(node.NeededImages(ctx, &rpc.ImageQuery{Node: n1})) },
		"secrets":  func() error { return secrets(n1, victim) },
		"enroll":   func() error { return errorOf(peer.Enroll(ctx, registration)) },
		"deliver":  func() error { return errorOf(peer.Deliver(ctx, &rpc.ReportBatch{Reports: []rpc.Report{report}})) },
		"admit":    func() error { return errorOf(peer.Admit(ctx, &model.Applicant{Sponsor: "n1"})) },
		"relay":    func() error { return errorOf(streams.Download(ctx, "/v1/relay/"+n1+"/v1/metrics")) },

		"commit-audit": func() error { return errorOf(peer.CommitAudit(ctx, &api.AuditEntry{Who: "root"})) },
	} {
		c.refused(t, api.CodeForbidden, "machine.call", "client/"+n2+" "+call+" ", attack)
	}

	// Using its own identity, n2 can't even tell whether an instance exists.
	c.refused(t, api.CodeNotFound, "machine.call", "to another node", func() error { return secrets(n2, victim) })
	if foreign, unknown := secrets(n2, victim), secrets(n2, victim+1000); fmt.Sprint(foreign) != fmt.Sprint(unknown) {
		t.Errorf("the refusals differ: %v, and %v", foreign, unknown)
	}
	report.Node, report.Incarnation = n2, state.Node(n2).Incarnation
	node.Report(ctx, &report) // The state shows whether this had an effect.
	now, _ := c.savedState(c.saveSnapshot())
	if row, _ := now.Row(victim); row.Phase != api.PhaseRunning || now.Node(n1).Name != "n1" {
		t.Errorf("n2 has changed n1 or its instance: %+v, %+v", now.Node(n1), row)
	}
}

func (c tokenCluster) expiredAndRemoved(t *testing.T) {
	stolen := stealKey(t, c.clients[0], api.RoleClient)
	connect := func() error { return errorOf(dialSession(t, stolen)) }
	renew := func() error { return joinerFor(stolen).Renew(t.Context(), []string{tokenServer + ":5556"}) }
	state, clusterKey := c.savedState(c.saveSnapshot())
	certify(t, stolen, state.Trust(), clusterKey, time.Now().Add(-2*identity.Lifetime))
	c.refused(t, api.CodeUnauthenticated, "machine.connect", "no valid certificate", connect)
	wantCode(t, "renewing an expired certificate", renew(), "")
	c.comesToSay(100*time.Second, "late=168h", "audit", "-action", "machine.renew")

	open := openSession(t, stolen)
	c.does("node", "remove", "-force", "n2")
	measured(t, "time until the session was closed", waittest.Eventually(c.t, "the session is closed", 10*time.Second, func() error {
		if open.Err() == nil {
			return errors.New("it is still open")
		}
		return nil
	}), time.Second)
	c.refused(t, api.CodeNodeRemoved, "machine.connect", "this node was removed", connect)
	c.refused(t, api.CodeForbidden, "machine.join", "this node was removed", renew)
}

// raftFromOutside claims to be the leader of a later term, without waiting for the response to the hello.
func (c tokenCluster) raftFromOutside(t *testing.T) {
	outsider := newKey(t, api.RoleServer)
	wantCode(t, "joining as a server", useInvitation(t, outsider, c.invite(t, api.RoleServer)), "")
	term := func() string {
		return regexp.MustCompile(`(?m)^cube_raft_term .*`).FindString(download(t, c.up(), "/v1/metrics"))
	}
	claim := func(with *identity.Credentials) net.Conn {
		self, conn := with.Self(), connectAs(t, with, identity.ProtocolServer)
		io.WriteString(conn, hello(byte(session.Raft), string(self.Role), self.ID)+pack(t, 0, raft.AppendEntriesRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(self.ID)}, Term: 1000}))
		return conn
	}
	before := term()
	for text, with := range map[string]*identity.Credentials{
		"is not in the cluster's Raft configuration": outsider,
		"no valid certificate":                       inOtherCluster(t, newKey(t, api.RoleServer)),
		"clients cannot open Raft connections":       stealKey(t, c.servers[0], api.RoleClient),
	} {
		c.refused(t, "", "machine.connect", text, func() error { put(t, claim(with), ""); return nil })
	}
	peers, err := c.up().RaftPeers(t.Context())
	if now := term(); now != before || err != nil || len(peers) != 1 {
		t.Errorf("got %s and the peers %v, %v; want %s and one peer", now, peers, err, before)
	}

	// As a control, the same message works with the key of a real peer.
	claim(stealKey(t, c.servers[0], api.RoleServer))
	waittest.Eventually(c.t, "the term has changed", 100*time.Second, func() error {
		if now := term(); !strings.HasPrefix(now, "cube_raft_term 100") {
			return errors.New(now)
		}
		return nil
	})
}
