package cubetest

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cube/api"
	"cube/internal/protocol/address"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// translated is a machine that only knows its private address, while all others only reach its public one.
type translated struct {
	host
	private string
	closed  bool                         // the RPC port is not forwarded
	gateway *atomic.Pointer[memnet.Host] // once it is set, connections leave by this host
	join    string                       // by default, the first machine
}

func (h translated) DefaultAddress() (string, string) { return h.private, "" }

func (h translated) Listen(addr string) (net.Listener, error) {
	l, err := h.host.Listen(addr)
	if err == nil && h.closed && strings.HasSuffix(addr, ":5556") {
		l = closedPort{l}
	}
	return l, err
}

func (h translated) Dial(ctx context.Context, addr string) (net.Conn, error) {
	switch address.Of(addr).String() {
	case h.private:
		addr = address.WithHost(addr, h.IP())
	case h.IP():
		return nil, fmt.Errorf("the router doesn't lead back to %s", addr)
	}
	if h.gateway != nil && h.gateway.Load() != nil && address.Of(addr).String() != h.IP() {
		return h.gateway.Load().Dial(ctx, addr)
	}
	return h.host.Dial(ctx, addr)
}

type closedPort struct{ net.Listener }

func (l closedPort) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		conn.Close()
	}
}

// rent starts machine N behind the address 203.0.113.N, with no setting but the first machine's address.
func (c *Cluster) rent(role api.Role, network translated) *Agent {
	n := len(c.Clients) + 1
	a := c.agent(c.dir, fmt.Sprint("m", n), fmt.Sprint("203.0.113.", n))
	network.host = host{Host: c.Net.Host(a.IP), remote: true}
	a.cfg.Network = network
	a.cfg.Bind = ""
	a.cfg.Join = []string{cmp.Or(network.join, "203.0.113.1")}
	if role == api.RoleServer {
		c.enableServer(a, 0)
		if !network.closed {
			c.Servers = append(c.Servers, a)
		}
	}
	a.enableClient()
	c.Clients = append(c.Clients, a)
	if n == 1 {
		a.cfg.Join = nil
		c.start()
		c.Leader()
	} else {
		a.Start()
	}
	return a
}

func (c *Cluster) enterCodeOf(a *Agent, role api.Role) {
	c.t.Helper()
	c.Eventually("accepting "+a.Name, time.Minute, func(ctx context.Context) error {
		code := strings.TrimPrefix(regexp.MustCompile(`accept \S+`).FindString(a.Output()), "accept ")
		_, err := c.Up().AcceptMachine(ctx, api.AcceptRequest{Code: code, Role: role}, api.WriteMeta{})
		return err
	})
}

func (c *Cluster) invitesAt(want string) {
	c.t.Helper()
	login, err := c.Up().InviteUser(c.t.Context(), api.TokenRequest{Name: "ada", Role: "admin"}, api.WriteMeta{})
	if err != nil || login.Address != want+":5556" {
		c.t.Fatalf("want a login at %s, got %+v, %v", want, login, err)
	}
	join, err := c.Up().InviteMachines(c.t.Context(), api.NodeInvitationRequest{Role: api.RoleClient}, api.WriteMeta{})
	if err != nil || join.Join != want+":5557" {
		c.t.Fatalf("want a join at %s, got %+v, %v", want, join, err)
	}
}

// staysTogether gives gossip the time to lose a machine, and checks that it hasn't.
func (c *Cluster) staysTogether() {
	c.t.Helper()
	c.NodesReady(len(c.Clients), time.Minute)
	time.Sleep(time.Minute)
	for _, s := range c.Servers {
		members, err := s.API().Members(c.t.Context())
		if len(members) != len(c.Clients) || slices.ContainsFunc(members, func(m api.Member) bool {
			return m.Status != api.MemberAlive || (m.Role == api.RoleServer && !m.Voter)
		}) {
			c.t.Fatalf("%s sees %+v, %v", s.Name, members, err)
		}
	}
}

func TestServersBehindNAT(t *testing.T) {
	tier.Slow(t)
	for name, private := range map[string][]string{
		"all":             {"172.31.0.10", "10.128.0.2", "10.0.0.4"},
		"only the first":  {"172.31.0.10", "203.0.113.2", "203.0.113.3"},
		"only the others": {"203.0.113.1", "10.128.0.2", "10.0.0.4"},
		"same address":    {"10.0.0.4", "10.0.0.4", "10.0.0.4"},
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Bubble(t, func(t *testing.T) {
				c := newCluster(t)
				for _, own := range private {
					c.rent(api.RoleServer, translated{private: own})
				}
				c.enterCodeOf(c.Servers[1], api.RoleServer)
				c.enterCodeOf(c.Servers[2], api.RoleServer)
				c.invitesAt("203.0.113.1")
				c.staysTogether()
				peers, err := c.Up().RaftPeers(t.Context())
				isPrivate := func(p api.RaftPeer) bool { return !strings.HasPrefix(p.Address, "203.") }
				if err != nil || slices.ContainsFunc(peers, isPrivate) {
					t.Fatalf("Raft has %+v, %v", peers, err)
				}

				c.Servers[0].Crash()
				c.invitesAt(c.Leader().IP)
				c.Servers[1].Crash()
				c.Servers[2].Crash()
				for _, s := range c.Servers {
					s.cfg.Join = nil
					s.Return()
				}
				c.invitesAt(c.Leader().IP)
				c.staysTogether()
			})
		})
	}
}

func TestOnlyAcceptedServersTeachAnAddress(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		c.rent(api.RoleServer, translated{private: "172.31.0.10"})
		client := c.rent(api.RoleClient, translated{private: "203.0.113.2"})
		c.enterCodeOf(client, api.RoleClient)
		c.staysTogether()
		client.Crash()
		client.Return()
		c.staysTogether()
		c.rent(api.RoleServer, translated{private: "10.0.0.4", closed: true})
		time.Sleep(10 * time.Second)
		c.invitesAt("172.31.0.10")
	})
}

func TestServerThatAcceptsNoConnectionsIsAProblem(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		first := c.rent(api.RoleServer, translated{private: "203.0.113.1"})
		home := c.rent(api.RoleServer, translated{private: "192.168.1.10", closed: true})
		c.enterCodeOf(home, api.RoleServer)
		time.Sleep(30 * time.Second)
		c.hasProblem(first, "error server m2", "203.0.113.2:5556", "forward that port")
		if !strings.Contains(home.Output(), "forward that port") {
			t.Error("the machine's log doesn't name the fix")
		}
		if trust, _, err := c.Up().TrustStatus(t.Context(), api.Query{}); err != nil || len(trust.Offline) != 1 {
			t.Errorf("'cube node remove' can't find the machine in %+v, %v", trust, err)
		}
	})
}

func TestJoinThroughAClientOfAServerBehindNAT(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		c.rent(api.RoleServer, translated{private: "172.31.0.10"})
		c.enterCodeOf(c.rent(api.RoleClient, translated{private: "203.0.113.2"}), api.RoleClient)
		c.staysTogether()
		last := c.rent(api.RoleClient, translated{private: "203.0.113.3", join: "203.0.113.2"})
		c.enterCodeOf(last, api.RoleClient)
		c.staysTogether()
		last.Crash()
		time.Sleep(time.Minute)
		last.Return()
		c.staysTogether()
	})
}

func TestServersKeepTheWayInWhenTheWayOutChanges(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		var gateways [3]atomic.Pointer[memnet.Host]
		for i := range gateways {
			c.rent(api.RoleServer, translated{private: fmt.Sprint("10.0.0.", 4+i), gateway: &gateways[i]})
		}
		c.enterCodeOf(c.Servers[1], api.RoleServer)
		c.enterCodeOf(c.Servers[2], api.RoleServer)
		c.staysTogether()
		for i := range gateways {
			gateways[i].Store(c.Net.Host(fmt.Sprint("198.51.100.", 1+i)))
		}
		time.Sleep(3 * time.Minute)
		for _, s := range c.Servers {
			s.Crash()
			c.Leader()
			s.Return()
			c.staysTogether()
		}
		c.invitesAt(c.Leader().IP)
	})
}

// firewalled is a machine whose RPC port can be closed, also for the connections that it has accepted.
type firewalled struct {
	host
	closed context.Context
}

func (h firewalled) Listen(addr string) (net.Listener, error) {
	l, err := h.host.Listen(addr)
	if err == nil && strings.HasSuffix(addr, ":5556") {
		l = firewalledPort{l, h.closed}
	}
	return l, err
}

type firewalledPort struct {
	net.Listener
	closed context.Context
}

func (l firewalledPort) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if l.closed.Err() != nil { // AfterFunc closes it in another goroutine, so a whole request could get through first.
		conn.Close()
	}
	context.AfterFunc(l.closed, func() { conn.Close() })
	return conn, nil
}

func TestLeaderThatAcceptsNoConnectionsStepsDown(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 3)
		closePort := map[*Agent]context.CancelFunc{}
		for _, s := range c.Servers {
			s.check(s.Stop())
			network := firewalled{host: s.cfg.Network.(host)}
			network.closed, closePort[s] = context.WithCancel(t.Context())
			s.cfg.Network = network
			s.Start()
			time.Sleep(30 * time.Second)
		}
		c.NodesReady(3, time.Minute)
		c.Submit("task \"web\" {\ndriver = \"fake\"\ncount = 3\n}")
		before := c.Runs("web", 3, time.Minute)
		leader := c.bypassLeader()
		closePort[leader]()
		time.Sleep(5 * time.Minute)
		c.Servers = c.Servers[:2]
		c.NodesReady(3, time.Second)
		same := func(a, b *api.Allocation) bool { return a.ID == b.ID }
		if !slices.EqualFunc(before, c.Runs("web", 3, time.Second), same) {
			t.Error("instances were replaced")
		}
		c.hasProblem(c.Leader(), "warning server "+leader.Name)
		c.hasProblem(leader, "error server ", "firewall")
		c.Servers = append(c.Servers, leader)
	})
}
