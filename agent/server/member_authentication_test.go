package server

import (
	"cmp"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cube/agent/join"
	"cube/agent/server/members"
	"cube/agent/server/membership"
	"cube/agent/server/replica"
	"cube/api"
	"cube/api/rest"
	"cube/fsm"
	"cube/internal/lib/identity"
	"cube/internal/lib/rpc"
	"cube/internal/lib/session"
	"cube/internal/memnet"
)

// sayHello connects to m with the given credentials and returns the result of the handshake.
func (m *member) sayHello(c *identity.Credentials, h session.Hello) error {
	ctx := asOwner()
	conn, err := m.cluster.net.Host(ip(200)).Dial(ctx, m.cfg.Advertise)
	if err == nil {
		conn, err = c.Connect(ctx, conn, identity.ProtocolClient, func(identity.Peer) error { return nil })
	}
	if err != nil {
		m.cluster.t.Fatal(err)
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

func TestAttackCertificates(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c, other := newCluster(t), newCluster(t)
		m, foreign := leaderOf(c.start(1, "s1", t.TempDir(), nil)), leaderOf(other.start(1, "s1", t.TempDir(), nil))
		n1, n2, expired, revoked := c.node(1).join(m), c.node(2).join(m), c.node(3).join(m), c.node(4).join(m)
		selfSigned, _ := identity.New(api.RoleClient, n1.Self().ID)
		k, _ := m.Keys()
		old, err := k.Root.Issue(expired.Self().Subject, expired.Self().PublicKey, time.Now().Add(-2*identity.Lifetime))
		if err := errors.Join(err, expired.Install(&api.MemberCredentials{Chain: old}), m.invite("idle"),
			m.RevokeMember(revoked.Self().ID, api.WriteMeta{})); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute) // The revocation causes a new gossip key to be written.
		raft := session.Hello{Protocol: session.Raft}
		for _, tc := range []struct {
			name  string
			with  *identity.Credentials
			hello session.Hello
			want  api.Code
		}{
			{"a member", n1, session.Hello{}, ""},
			{"self-signed, with a member's ID", selfSigned, session.Hello{}, api.CodeUnauthenticated},
			{"a self-signed server", c.credentials("stranger"), raft, api.CodeUnauthenticated},
			{"another cluster's client", other.node(1).join(foreign), session.Hello{}, api.CodeUnauthenticated},
			{"another cluster's server", foreign.cfg.Credentials, raft, api.CodeUnauthenticated},
			{"a client as a server", n1, session.Hello{Role: api.RoleServer}, api.CodeForbidden},
			{"a client as another client", n1, session.Hello{Sender: n2.Self().ID}, api.CodeForbidden},
			{"a client that asks for Raft", n1, raft, api.CodeForbidden},
			{"a server outside the configuration", c.credentials("idle"), raft, api.CodeForbidden},
			{"expired", expired, session.Hello{}, api.CodeUnauthenticated},
			{"revoked", revoked, session.Hello{}, api.CodeNodeRemoved},
		} {
			before, index := m.refusalCount(), m.Snapshot().Index()
			if err := m.sayHello(tc.with, tc.hello); api.CodeOf(err) != tc.want {
				t.Errorf("%s: got %v, want code %q", tc.name, err, tc.want)
			}
			if tc.want != "" && (m.refusalCount() != before+1 || m.Snapshot().Index() != index) {
				t.Errorf("%s: the refusal was not audited, or something was written", tc.name)
			}
		}
		renew := func(c *identity.Credentials) error {
			return (&join.Joiner{Credentials: c, Dial: m.cfg.Dial}).Renew(t.Context(), []string{m.cfg.Advertise})
		}
		wantCode(t, renew(revoked), api.CodeForbidden)
		wantCode(t, renew(expired), "")
		synctest.Wait() // The server writes the audit entry after its answer.
		wantCode(t, m.sayHello(expired, session.Hello{}), "")
		wantCode(t, renew(expired), "")
		time.Sleep(time.Second)
		text := m.as("root").expect(200, "late=168h", "GET /v1/audit?action=machine.renew", "")
		if strings.Count(text, "machine.renew") != 1 {
			t.Errorf("want one entry for both renewals, got %s", text)
		}
	})
}

// TestAttackForgedGossip sends the gossip that a compromised node could send.
func TestAttackForgedGossip(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		servers := c.three()
		leader := leaderOf(servers...)
		victim := successors(servers, leader)[0]
		before := leader.Servers()
		c.start(9, "rogue", t.TempDir(), func(cfg *Config) { cfg.Joining = true })
		relayed := relayTo(t, c.net.Host(ip(8)), victim.cfg.Advertise)
		forge := func(id, addr string, status api.MemberStatus) {
			t.Helper()
			c.board.say(api.Member{ID: id, Role: api.RoleServer, Status: status, RPCAddr: addr,
				StateVersions: fsm.StateVersions()})
			time.Sleep(2 * members.StabilizationTime)
			if got := leader.Servers(); !slices.Equal(got, before) {
				t.Fatalf("gossip about %s at %s changed the configuration to %v", id, addr, got)
			}
		}
		forge(victim.cfg.ID, ip(9)+":5556", api.MemberAlive)
		forge(victim.cfg.ID, relayed, api.MemberAlive)
		forge(victim.cfg.ID, victim.cfg.Advertise, api.MemberFailed)
		wantCode(t, leader.invite("accepted"), "")
		forge(c.credentials("accepted").Self().ID, victim.cfg.Advertise, api.MemberAlive)
	})
}

// relayTo forwards connections to target until the test ends, and returns the address that it listens on.
func relayTo(t *testing.T, host *memnet.Host, target string) string {
	l, err := host.Listen(":5556")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for in, err := l.Accept(); err == nil; in, err = l.Accept() {
			if out, err := host.Dial(t.Context(), target); err == nil {
				go func() { io.Copy(in, out); in.Close() }()
				go func() { io.Copy(out, in); out.Close() }()
			}
		}
	}()
	return l.Addr().String()
}

func TestAttackRemovedServer(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		servers := newCluster(t).three()
		leader := leaderOf(servers...)
		removed := successors(servers, leader)[0]
		open := rest.NewTransportClient(removed.Transport(leader.cfg.ID))
		wantCode(t, open.RemovePeer(asOwner(), removed.cfg.ID, api.WriteMeta{}), "")
		time.Sleep(time.Second)
		if _, _, err := open.ListJobs(asOwner(), api.Query{}); err == nil {
			t.Error("a removed server can still use its session")
		}
		wantCode(t, leader.sayHello(removed.cfg.Credentials, session.Hello{Protocol: session.Raft}), api.CodeForbidden)
	})
}

// TestAttackStolenRoot uses a copy of the root key to connect as a new server while there is no leader.
func TestAttackStolenRoot(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		servers := c.three()
		leader, forged := leaderOf(servers...), c.credentials("forged")
		k, _ := leader.Keys()
		issued, err := k.Issue(&api.MemberKey{ID: forged.Self().ID, Role: api.RoleServer,
			PublicKey: forged.Self().PublicKey}, time.Now())
		wantCode(t, errors.Join(err, forged.Install(issued)), "")
		thief := c.start(9, "forged", t.TempDir(), nil)
		c.net.Partition([]string{leader.ip, thief.ip})
		time.Sleep(10 * time.Second)
		if len(thief.Servers()) > 0 {
			t.Error("a server with a certificate bootstrapped a cluster of its own")
		}
		open, err := thief.Session(t.Context(), leader.cfg.ID)
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := rest.NewTransportClient(open.Transport()).ListJobs(asOwner(),
			api.Query{Stale: true}); err == nil {
			t.Error("an unknown server can make requests")
		}
		c.net.Heal()
		time.Sleep(3 * membership.MemberCheckInterval)
		if open.Err() == nil {
			t.Error("the session outlived the election")
		}
	})
}

func TestInterruptedRemovalIsFinished(t *testing.T) {
	for _, later := range []bool{true, false} {
		memnet.Bubble(t, func(t *testing.T) {
			servers := newCluster(t).three()
			leader := leaderOf(servers...)
			id := successors(servers, leader)[0].cfg.ID
			_, err := leader.Apply(&fsm.RevokeMember{ID: id, Later: later}, replica.Origin{})
			wantCode(t, err, "")
			leader.until("removed and revoked", func(s *fsm.Snapshot) bool {
				return s.MemberKey(id).Revoked && !leader.InConfiguration(id)
			})
		})
	}
}

func TestAttackGreedyNode(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		m, n := leaderOf(c.start(1, "s1", t.TempDir(), nil)), c.node(1)
		n.connect(m)
		n.row.Meta = map[string]string{"filler": strings.Repeat("x", rpc.MaxNodeBytes)}
		_, err := n.dispatcher().Register(t.Context(), &rpc.Registration{Node: &n.row})
		wantCode(t, err, api.CodeTooLarge)
		_, err = n.session.Call(t.Context(), "report", make([]byte, membership.MaxNodeCallBytes))
		wantCode(t, err, api.CodeUnavailable)
		var opened []*session.Session
		for range 2 * membership.MaxNodeSessions {
			n.row.Incarnation++
			n.connect(m)
			opened = append(opened, n.session)
		}
		time.Sleep(time.Second)
		closed := func(s *session.Session) bool { return s.Err() != nil }
		if got := len(slices.DeleteFunc(opened, closed)); got == 0 || got > membership.MaxNodeSessions {
			t.Errorf("one node has %d sessions", got)
		}
	})
}
