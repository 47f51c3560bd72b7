package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"cube/api"
	"cube/internal/test/memnet"
)

func TestServersAndClientsFindEachOther(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		all := cluster(t, world(t), 3, 3)
		for _, a := range all {
			var got []string
			for _, m := range a.Members() {
				got = append(got, fmt.Sprintf("%s %s %s %s", m.Role, m.Name, m.ID, m.GossipAddr))
			}
			want := []string{
				"server host1 s1 10.0.0.1:5557", "server host2 s2 10.0.0.2:5557", "server host3 s3 10.0.0.3:5557",
				"client host1 n1 10.0.0.4:5557", "client host2 n2 10.0.0.5:5557", "client host3 n3 10.0.0.6:5557",
			}
			if fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("%s sees %q", a.ip, got)
			}
		}
		m := all[5].Members()[1]
		if m.RPCAddr != "10.0.0.2:5556" || m.Expect != 3 || m.Status != api.MemberAlive {
			t.Errorf("a client sees server s2 as %+v", m)
		}
		if n := all[5].logs.count("joined the cluster"); n != 1 {
			t.Errorf("the last agent logged %d times that it joined", n)
		}
	})
}

func TestFailedAgentIsDetectedWithinSeconds(t *testing.T) {
	for _, how := range []memnet.Death{memnet.Reset, memnet.Blackhole} {
		for _, size := range []int{1, 3, 8} {
			t.Run(fmt.Sprint(size+1, " agents, death ", how), func(t *testing.T) {
				memnet.Bubble(t, func(t *testing.T) {
					n := world(t)
					all := cluster(t, n, 1, size)
					last := all[len(all)-1]
					n.Crash(last.ip, how)
					await(t, 12*time.Second, "a member notices the failure", func() bool {
						return slices.ContainsFunc(all, func(a *agent) bool {
							return a.status(last.self.ID) == api.MemberFailed
						})
					})
					for _, a := range all[:len(all)-1] {
						await(t, convergence, a.ip+" sees "+last.ip+" failed", func() bool {
							return a.status(last.self.ID) == api.MemberFailed
						})
					}
					if got := len(all[0].alive()); got != size {
						t.Errorf("%d members are alive, want %d", got, size)
					}
				})
			})
		}
	}
}

// TestQuietAgent checks that a quiet agent sees others join immediately, and detects their failure later.
func TestQuietAgent(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		n := world(t)
		quiet := startWith(t, n, "10.0.0.1", Config{Self: server(1), Quiet: true})
		guest := start(t, n, "10.0.0.2", client(1), "10.0.0.1")
		await(t, time.Second, "they see each other", func() bool {
			return len(quiet.alive()) == 2 && len(guest.alive()) == 2
		})
		n.Crash(guest.ip, memnet.Blackhole)
		await(t, 2*time.Minute, "the guest has failed", func() bool {
			return quiet.status("n1") == api.MemberFailed
		})
	})
}

func TestLeave(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		all := cluster(t, world(t), 3, 1)
		begin := time.Now()
		all[3].stop()
		if took := time.Since(begin); took > 2*announceTimeout {
			t.Errorf("leaving took %s", took)
		}
		for _, a := range all[:3] {
			await(t, convergence, "n1 has left", func() bool { return a.status("n1") != api.MemberAlive })
			if got := a.status("n1"); got != api.MemberLeft {
				t.Errorf("%s sees n1 as %s, want left", a.ip, got)
			}
		}
		time.Sleep(leftRetention + 2*rejoinInterval)
		if got := all[0].status("n1"); got != "" {
			t.Errorf("n1 is still listed as %s", got)
		}
	})
}

func TestLeaveReachesServersWithoutBroadcast(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		n := world(t)
		n.SetLoss(0)
		s := start(t, n, "10.0.0.1", server(1))
		// A quiet agent gossips so rarely that it shuts down before it can send its next broadcast.
		c := startWith(t, n, "10.0.0.2", Config{Self: client(1), Quiet: true}, s.ip)
		await(t, convergence, "they see each other", func() bool { return len(s.alive())+len(c.alive()) == 4 })
		n.Cut(s.ip, c.ip) // replies to probes would carry the broadcast
		c.stop()
		await(t, convergence, "n1 has left", func() bool { return s.status("n1") == api.MemberLeft })
	})
}

func TestRestartedAgentRejoins(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		n := world(t)
		all := cluster(t, n, 3, 1)
		old, begin := all[3], time.Now()

		n.Crash(old.ip, memnet.Reset) // restart at the same address before anyone notices
		old.stop()
		n.Restart(old.ip)
		again := start(t, n, old.ip, client(1), "10.0.0.1")
		await(t, 5*time.Second, "n1 sees all members", func() bool { return len(again.alive()) == 4 })

		n.Crash(old.ip, memnet.Reset) // restart at another address
		again.stop()
		moved := start(t, n, "10.0.0.9", client(1), "10.0.0.1")
		for _, a := range all[:3] {
			await(t, convergence, "the others know the new address", func() bool {
				for _, m := range a.Members() {
					if m.ID == "n1" {
						return m.Status == api.MemberAlive && m.GossipAddr == moved.Addr()
					}
				}
				return false
			})
		}
		if all[0].logs.count("two addresses claim the same agent ID") > 1+int(time.Since(begin).Minutes()) {
			t.Error("the conflict was logged more than once per minute")
		}
	})
}

func TestUpdatesReachAllMembers(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		all := cluster(t, world(t), 3, 1)
		all[0].Update(func(self *api.Member) {
			self.ClusterID, self.HasState = "c1", true
			self.ID = "nonsense" // ignored
		})
		await(t, 3*time.Second, "the update is broadcast", func() bool {
			return slices.ContainsFunc(all[1:], func(a *agent) bool { return a.Members()[0].HasState })
		})
		for _, a := range all {
			await(t, convergence, a.ip+" has the update", func() bool {
				m := a.Members()[0]
				return m.ID == "s1" && m.HasState && m.ClusterID == "c1"
			})
		}
		all[0].Update(func(self *api.Member) { self.Datacenter = strings.Repeat("d", 600) })
		if n := all[0].logs.count("too long for gossip"); n != 1 {
			t.Errorf("an update that is too long was logged %d times, want 1", n)
		}
	})
}

func TestSlowReaderGetsLatestEvents(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		n := world(t)
		all := cluster(t, n, 2, 3)
		watcher := all[0]
		for i := range 20 { // nobody reads the events
			all[1].Update(func(self *api.Member) { self.Version = fmt.Sprint(i) })
			time.Sleep(time.Second)
		}
		n.Crash(all[4].ip, memnet.Blackhole)
		all[3].stop()
		time.Sleep(convergence)

		latest := map[string]api.Member{}
		seen := 0
		for {
			synctest.Wait()
			select {
			case e := <-watcher.Events():
				latest[e.Member.ID] = e.Member
				seen++
				continue
			default:
			}
			break
		}
		if seen > 2*len(all) {
			t.Errorf("got %d events for %d members: intermediate states were not skipped", seen, len(all))
		}
		if latest["s1"].Status != api.MemberAlive || latest["s2"].Version != "19" ||
			latest["n1"].Status != api.MemberAlive ||
			latest["n2"].Status != api.MemberLeft || latest["n3"].Status != api.MemberFailed {
			t.Errorf("latest events: %+v", latest)
		}
		watcher.stop()
		if _, open := <-watcher.Events(); open {
			t.Error("the channel is open after Run")
		}
	})
}

func TestMembersRejoinAfterLongPartition(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		n := world(t)
		all := cluster(t, n, 4, 2)
		n.Partition([]string{"10.0.0.1", "10.0.0.2", "10.0.0.5"})
		for _, a := range all {
			await(t, convergence, a.ip+" sees only its side", func() bool { return len(a.alive()) == 3 })
		}
		time.Sleep(10 * time.Minute) // much longer than memberlist gossips to dead members
		n.Heal()
		for _, a := range all {
			took := await(t, convergence, a.ip+" sees all members", func() bool { return len(a.alive()) == 6 })
			t.Logf("%s after another %s", a.ip, took)
		}
	})
}

func TestOtherClustersAreRejected(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		n := world(t)
		in := func(m api.Member, id string) api.Member { m.ClusterID = id; return m }
		a1 := start(t, n, "10.0.0.1", in(server(1), "aaa"))
		a2 := start(t, n, "10.0.0.2", in(server(2), "aaa"), "10.0.0.1")
		b1 := start(t, n, "10.0.0.3", in(server(3), "bbb"))
		b2 := start(t, n, "10.0.0.4", in(client(4), "bbb"), "10.0.0.3", "10.0.0.1")
		_, err := b1.Join(t.Context(), []string{"10.0.0.1"})
		if api.CodeOf(err) != api.CodeUnavailable ||
			!strings.Contains(err.Error(), "the peer belongs to cluster aaa, but this agent belongs to cluster bbb") {
			t.Errorf("joining another cluster: %v", err)
		}
		// An agent without a cluster ID joins both clusters. This must not merge them.
		start(t, n, "10.0.0.5", client(5), "10.0.0.1", "10.0.0.3")
		time.Sleep(5 * time.Minute)
		for _, c := range []struct {
			a    *agent
			want string
		}{{a1, "[s1 s2 n5]"}, {a2, "[s1 s2 n5]"}, {b1, "[s3 n4 n5]"}, {b2, "[s3 n4 n5]"}} {
			if got := fmt.Sprint(c.a.alive()); got != c.want {
				t.Errorf("%s sees %s, want %s", c.a.ip, got, c.want)
			}
			if n := c.a.logs.count("rejected agent from another cluster"); n > 6 {
				t.Errorf("%s logged %d rejected agents in 5 minutes", c.a.ip, n)
			}
		}
		if a1.logs.count("rejected agent from another cluster") == 0 {
			t.Error("the rejection was not logged")
		}
	})
}

func TestFailedJoinIsLogged(t *testing.T) {
	for name, c := range map[string]struct{ join, says string }{
		"nothing listens": {"10.0.0.9", "cannot reach 10.0.0.9:5557: connection refused, retrying"},
		"a dead machine":  {"10.0.0.8:6000", "cannot reach 10.0.0.8:6000: i/o timeout, retrying"},
		"no machine":      {"10.0.0.7", "cannot reach 10.0.0.7:5557: no route to host, retrying"},
		"itself":          {"10.0.0.1", ""},
		"no port":         {"10.0.0.9:http!", `cannot reach 10.0.0.9:http!: invalid port "http!", retrying`},
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Bubble(t, func(t *testing.T) {
				n := world(t)
				n.Host("10.0.0.9")
				n.Crash("10.0.0.8", memnet.Blackhole)
				a := start(t, n, "10.0.0.1", client(1), c.join)
				time.Sleep(5 * time.Second)
				if got := a.logs.count(c.says); c.says != "" && got != 1 {
					t.Errorf("logged %d times within 5 s, want 1: %s", got, a.logs.b.String())
				}
				time.Sleep(10 * time.Minute)
				if got := a.logs.count("retrying"); got > 25 {
					t.Errorf("logged %d times within 10 min", got)
				}
				// A server starts at one of the addresses.
				n.Restart("10.0.0.9")
				start(t, n, "10.0.0.9", server(9))
				if name == "nothing listens" {
					await(t, 2*maxRetryDelay, "the server joined", func() bool { return len(a.alive()) == 2 })
				}
			})
		})
	}
}

func TestStopDoesNotWaitForFailedJoins(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		n := world(t)
		n.Crash("10.0.0.8", memnet.Blackhole)
		a := start(t, n, "10.0.0.1", client(1), "10.0.0.8")
		time.Sleep(time.Second)
		begin := time.Now()
		a.stop()
		if took := time.Since(begin); took > time.Second {
			t.Errorf("stopping took %s", took)
		}
	})
}

// TestRealNetwork uses the loopback interface. It checks addresses, a port in use, and garbage over TCP and UDP.
func TestRealNetwork(t *testing.T) {
	open := func(self api.Member, join ...string) (*Pool, func()) {
		p, err := New(withKey(Config{Self: self, Bind: "127.0.0.1:0"}))
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- p.Run(ctx, join) }()
		return p, func() {
			cancel()
			if err := <-done; err != nil {
				t.Error(err)
			}
		}
	}
	a, stopA := open(server(1))
	defer stopA()
	if _, err := New(Config{Self: client(2), Bind: a.Addr()}); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("port in use: got error %v", err)
	}
	for _, garbage := range []string{"", "\x00", "GET / HTTP/1.0\r\n\r\n", "\x06\x83\xa5Nodes\xce\x7f\xff\xff\xff",
		"\x08\x81\xaaUserMsgLen\xff",
		"\x07\xff\xff\xff", "\x09garbage", "\x0c1234x", "\xf4\x03abc", string(shortVersions(t)),
		strings.Repeat("\xff", 1400)} {
		for _, network := range []string{"udp", "tcp"} {
			c, err := net.Dial(network, a.Addr())
			if err != nil {
				t.Fatal(err)
			}
			// A compromised member has the key, so the filters must check the data after decrypting it.
			if network == "udp" {
				c.Write(testKeys()[0].Seal(packetLabel, []byte(garbage)))
			} else {
				(&encryptedConn{Conn: c, keys: testKeys, dialed: true}).Write([]byte(garbage))
			}
			c.Close()
		}
	}
	b, stopB := open(client(2), a.Addr())
	defer stopB()
	for e := range b.Events() {
		if e.Member.ID == "s1" && e.Member.Status == api.MemberAlive && e.Member.GossipAddr == a.Addr() {
			break
		}
	}
	for e := range a.Events() {
		if e.Member.ID == "n2" && e.Member.Status == api.MemberAlive {
			break
		}
	}
	if n, err := b.Join(t.Context(), []string{a.Addr(), "127.0.0.1:1"}); n != 1 || err != nil {
		t.Errorf("joined %d agents, error %v; want 1", n, err)
	}
	if _, err := b.Join(t.Context(), []string{"127.0.0.1:1"}); api.CodeOf(err) != api.CodeUnavailable ||
		err.Error() != "cannot reach 127.0.0.1:1: connection refused" {
		t.Errorf("joining an unused port: got error %v", err)
	}
}

func TestBadConfig(t *testing.T) {
	for name, c := range map[string]Config{
		"no ID":         {Self: api.Member{Role: api.RoleServer}, Bind: "127.0.0.1:0"},
		"no role":       {Self: api.Member{ID: "x"}, Bind: "127.0.0.1:0"},
		"no port":       {Self: server(1), Bind: "127.0.0.1"},
		"a name":        {Self: server(1), Bind: "localhost:0"},
		"bad advertise": {Self: server(1), Bind: "127.0.0.1:0", Advertise: "myhost:5557"},
		"too much": {Self: api.Member{Role: api.RoleServer, ID: "x", Datacenter: strings.Repeat("d", 250),
			Version:  strings.Repeat("v", 250),
			HTTPAddr: strings.Repeat("h", 100)}, Bind: "127.0.0.1:0"},
	} {
		t.Run(name, func(t *testing.T) {
			p, err := New(c)
			if err == nil {
				p.Close()
				t.Fatal("accepted")
			}
			if code := api.CodeOf(err); code != api.CodeInvalid && code != api.CodeTooLarge {
				t.Errorf("%v (%s)", err, code)
			}
		})
	}
}

var _ memberlist.NodeAwareTransport = (*filteredTransport)(nil)
