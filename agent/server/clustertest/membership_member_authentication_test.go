package clustertest

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cube/agent/join"
	"cube/agent/server/core/members"
	"cube/agent/server/core/replica"
	"cube/agent/server/machines/membership"
	"cube/api"
	"cube/api/rest"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/rpc"
	"cube/internal/protocol/session"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

func TestAttackCertificates(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c, other := cubetest.Empty(t), cubetest.Empty(t)
		m, foreign := cubetest.LeaderOf(c.StartServer(1, "s1")), cubetest.LeaderOf(other.StartServer(1, "s1"))
		n1, n2, expired, revoked := c.FakeNode(1).Join(m), c.FakeNode(2).Join(m), c.FakeNode(3).Join(m),
			c.FakeNode(4).Join(m)
		selfSigned, _ := identity.New(api.RoleClient, n1.Self().ID)
		k, _ := m.Keyring.Keys()
		old, err := k.Root.Issue(expired.Self().Subject, expired.Self().PublicKey, time.Now().Add(-2*identity.Lifetime))
		if err := errors.Join(err, expired.Install(&model.MemberCredentials{Chain: old}), m.Invite("idle"),
			m.Membership.RevokeMember(revoked.Self().ID, api.WriteMeta{})); err != nil {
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
			{"a self-signed server", c.Credentials("stranger"), raft, api.CodeUnauthenticated},
			{"another cluster's client", other.FakeNode(1).Join(foreign), session.Hello{}, api.CodeUnauthenticated},
			{"another cluster's server", foreign.Config.Credentials, raft, api.CodeUnauthenticated},
			{"a client as a server", n1, session.Hello{Role: api.RoleServer}, api.CodeForbidden},
			{"a client as another client", n1, session.Hello{Sender: n2.Self().ID}, api.CodeForbidden},
			{"a client that asks for Raft", n1, raft, api.CodeForbidden},
			{"a server outside the configuration", c.Credentials("idle"), raft, api.CodeForbidden},
			{"expired", expired, session.Hello{}, api.CodeUnauthenticated},
			{"revoked", revoked, session.Hello{}, api.CodeNodeRemoved},
		} {
			before, index := m.RefusalCount(), m.Snapshot().Index()
			if err := m.SayHello(tc.with, tc.hello); api.CodeOf(err) != tc.want {
				t.Errorf("%s: got %v, want code %q", tc.name, err, tc.want)
			}
			if tc.want != "" && (m.RefusalCount() != before+1 || m.Snapshot().Index() != index) {
				t.Errorf("%s: the refusal was not audited, or something was written", tc.name)
			}
		}
		renew := func(c *identity.Credentials) error {
			return (&join.Joiner{Credentials: c, Dial: m.Config.Dial}).Renew(t.Context(), []string{m.Config.Advertise})
		}
		cubetest.WantCode(t, renew(revoked), api.CodeForbidden)
		cubetest.WantCode(t, renew(expired), "")
		synctest.Wait() // The server writes the audit entry after its answer.
		cubetest.WantCode(t, m.SayHello(expired, session.Hello{}), "")
		cubetest.WantCode(t, renew(expired), "")
		time.Sleep(time.Second)
		text := m.As("root").Expect(200, "late=168h", "GET /v1/audit?action=machine.renew", "")
		if strings.Count(text, "machine.renew") != 1 {
			t.Errorf("want one entry for both renewals, got %s", text)
		}
	})
}

// TestAttackForgedGossip sends the gossip that a compromised node could send.
func TestAttackForgedGossip(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		servers := c.StartThree()
		leader := cubetest.LeaderOf(servers...)
		victim := cubetest.Successors(servers, leader)[0]
		before := leader.Replica.Servers()
		c.StartServer(9, "rogue", cubetest.Joining)
		relayed := relayTo(t, c.Net.Host(cubetest.IP(8)), victim.Config.Advertise)
		forge := func(id, addr string, status api.MemberStatus) {
			t.Helper()
			c.Gossip(api.Member{ID: id, Role: api.RoleServer, Status: status, RPCAddr: addr,
				StateVersions: fsm.StateVersions()})
			time.Sleep(2 * members.StabilizationTime)
			if got := leader.Replica.Servers(); !slices.Equal(got, before) {
				t.Fatalf("gossip about %s at %s changed the configuration to %v", id, addr, got)
			}
		}
		forge(victim.ID(), cubetest.IP(9)+":5556", api.MemberAlive)
		forge(victim.ID(), relayed, api.MemberAlive)
		forge(victim.ID(), victim.Config.Advertise, api.MemberFailed)
		cubetest.WantCode(t, leader.Invite("accepted"), "")
		forge(c.Credentials("accepted").Self().ID, victim.Config.Advertise, api.MemberAlive)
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
		servers := cubetest.Empty(t).StartThree()
		leader := cubetest.LeaderOf(servers...)
		removed := cubetest.Successors(servers, leader)[0]
		open := rest.NewTransportClient(removed.Peers.Transport(leader.ID()))
		cubetest.WantCode(t, open.RemovePeer(cubetest.AsOwner(), removed.ID(), api.ServerRemoval{}, api.WriteMeta{}),
			"")
		time.Sleep(time.Second)
		if _, _, err := open.ListJobs(cubetest.AsOwner(), api.Query{}); err == nil {
			t.Error("a removed server can still use its session")
		}
		cubetest.WantCode(t, leader.SayHello(removed.Config.Credentials, session.Hello{Protocol: session.Raft}),
			api.CodeNodeRemoved)
	})
}

// TestAttackStolenRoot uses a copy of the root key to connect as a new server while there is no leader.
func TestAttackStolenRoot(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		servers := c.StartThree()
		leader, forged := cubetest.LeaderOf(servers...), c.Credentials("forged")
		k, _ := leader.Keyring.Keys()
		issued, err := k.Issue(&api.MemberKey{ID: forged.Self().ID, Role: api.RoleServer,
			PublicKey: forged.Self().PublicKey}, time.Now())
		cubetest.WantCode(t, errors.Join(err, forged.Install(issued)), "")
		thief := c.StartServer(9, "forged")
		known, _ := leader.Roster.Server(leader.ID())
		c.Gossip(known.Member)
		c.Net.Partition([]string{leader.IP, thief.IP})
		time.Sleep(10 * time.Second)
		if len(thief.Replica.Servers()) > 0 {
			t.Error("a server with a certificate bootstrapped a cluster of its own")
		}
		open, err := thief.Peers.Session(t.Context(), leader.ID())
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := rest.NewTransportClient(open.Transport()).ListJobs(cubetest.AsOwner(),
			api.Query{Stale: true}); err == nil {
			t.Error("an unknown server can make requests")
		}
		c.Net.Heal()
		time.Sleep(3 * membership.MemberCheckInterval)
		if open.Err() == nil {
			t.Error("the session outlived the election")
		}
	})
}

func TestInterruptedRemovalIsFinished(t *testing.T) {
	for _, later := range []bool{true, false} {
		memnet.Bubble(t, func(t *testing.T) {
			servers := cubetest.Empty(t).StartThree()
			leader := cubetest.LeaderOf(servers...)
			id := cubetest.Successors(servers, leader)[0].ID()
			_, err := leader.Replica.Apply(&fsm.RevokeMember{ID: id, Later: later}, replica.Origin{})
			cubetest.WantCode(t, err, "")
			leader.Until("removed and revoked", func(s *fsm.Snapshot) bool {
				return s.MemberKey(id).Revoked && !leader.Replica.InConfiguration(id)
			})
		})
	}
}

func TestAttackGreedyNode(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		m, n := cubetest.LeaderOf(c.StartServer(1, "s1")), c.FakeNode(1)
		n.Connect(m)
		n.Row.Meta = map[string]string{"filler": strings.Repeat("x", rpc.MaxNodeBytes)}
		_, err := n.Dispatcher().Register(t.Context(), &rpc.Registration{Node: &n.Row})
		cubetest.WantCode(t, err, api.CodeTooLarge)
		_, err = n.Session.Call(t.Context(), "report", make([]byte, membership.MaxNodeCallBytes))
		cubetest.WantCode(t, err, api.CodeUnavailable)
		var opened []*session.Session
		for range 2 * membership.MaxNodeSessions {
			n.Row.Incarnation++
			n.Connect(m)
			opened = append(opened, n.Session)
		}
		time.Sleep(time.Second)
		closed := func(s *session.Session) bool { return s.Err() != nil }
		if got := len(slices.DeleteFunc(opened, closed)); got == 0 || got > membership.MaxNodeSessions {
			t.Errorf("one node has %d sessions", got)
		}
	})
}
