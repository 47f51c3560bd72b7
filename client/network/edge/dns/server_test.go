package dns

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"cube/api"
	"cube/client/network/edge/table"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/test/netnstest"
)

const serverAddress = "127.0.0.100:53"

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newServer returns a server for which only db and db.shop exist.
func newServer(t *testing.T, resolvConf string) *Server {
	c := Config{Table: table.New(false), IPv6: func() bool { return false },
		ResolvConf: filepath.Join(t.TempDir(), "resolv.conf")}
	check(t, os.WriteFile(c.ResolvConf, []byte(resolvConf), 0o600))
	c.Table.Apply(&rpc.RoutingUpdate{Services: []*model.Service{
		{Name: "db", Version: 1, Address: netip.MustParseAddr("10.83.0.3")},
		{Name: "10.83.0.9", Version: 1, Missing: true},
		{Name: "500.db.shop", Version: 1},
		{Name: "gone", Version: 1, Missing: true},
		{Name: "db.shop", Version: 1, Job: "shop", Task: "db", Ports: []api.ServicePort{{Label: "sql", At: 5432}},
			Address: netip.MustParseAddr("10.83.0.2"),
			Endpoints: []model.Endpoint{{Slot: 2}, {Slot: 1, State: model.EndpointUnhealthy}, {Slot: 0}, {Slot: 2},
				{Slot: 500, Unnamed: true}}},
	}})
	return New(c)
}

func listen(t *testing.T, address string) (net.PacketConn, net.Listener) {
	udp, udpErr := net.ListenPacket("udp", address)
	tcp, tcpErr := net.Listen("tcp", address)
	check(t, errors.Join(udpErr, tcpErr))
	t.Cleanup(func() { udp.Close(); tcp.Close() })
	return udp, tcp
}

func serve(t *testing.T, resolvConf string) *Server {
	s := newServer(t, resolvConf)
	udp, tcp := listen(t, serverAddress)
	done := make(chan error)
	go func() { done <- s.Serve(t.Context(), udp, tcp) }()
	t.Cleanup(func() { check(t, <-done) })
	return s
}

func query(t *testing.T, network, name string, kind uint16) *dns.Msg {
	t.Helper()
	client := dns.Client{Net: network, Timeout: netnstest.Patience}
	reply, _, err := client.Exchange(new(dns.Msg).SetQuestion(name, kind), serverAddress)
	check(t, err)
	return reply
}

// describe returns the response code, the data of the answers, and whether there is an SOA record.
func describe(reply *dns.Msg) string {
	text := dns.RcodeToString[reply.Rcode]
	for _, r := range reply.Answer {
		text += " " + strings.TrimPrefix(r.String(), r.Header().String())
	}
	for _, r := range reply.Ns {
		text += " +" + dns.TypeToString[r.Header().Rrtype]
	}
	return text
}

func TestSearchList(t *testing.T) {
	path := newServer(t, "search corp.example. . cube.internal "+strings.Repeat("long.", 45)+" lan").config.ResolvConf
	for job, want := range map[string][]string{
		"web":      {"web.cube.internal", "cube.internal", "corp.example", "lan"},
		"shop:web": {"web.shop.ns.cube.internal", "shop.ns.cube.internal", "corp.example", "lan"},
	} {
		if got := searchList(job, path); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", job, got, want)
		}
	}
}

func answerFor(s *Server, client byte, name string) int {
	q := new(dns.Msg).SetQuestion(name+"."+zone, dns.TypeA)
	return s.answer(netip.AddrFrom4([4]byte{172, 17, 0, client}), q, new(dns.Msg).SetReply(q))
}

func TestUnreachableServersAreNotMistakenForMissingNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		if got := answerFor(newServer(t, ""), 2, "new"); got != dns.RcodeServerFailure ||
			time.Since(start) >= 5*time.Second {
			t.Errorf("got %s after %s", dns.RcodeToString[got], time.Since(start))
		}
	})
}

func TestRandomNamesAreLimited(t *testing.T) {
	for _, clients := range []int{1, 50} {
		synctest.Test(t, func(t *testing.T) {
			s := newServer(t, "")
			var wg sync.WaitGroup
			defer wg.Wait()
			for i := range 1000 {
				wg.Go(func() { answerFor(s, byte(i%clients), fmt.Sprint("random", i)) })
			}
			synctest.Wait()
			wg.Go(func() { answerFor(s, 200, "innocent") })
			time.Sleep(time.Second)
			sub, _ := s.config.Table.Subscription()
			asked := slices.DeleteFunc(sub.Names, func(n rpc.FollowedName) bool { return n.Version != 0 })
			if len(asked) > 100 {
				t.Errorf("%d clients made the node ask for %d names in a second", clients, len(asked))
			}
			if clients == 1 && !slices.Contains(asked, rpc.FollowedName{Name: "innocent"}) {
				t.Error("one client blocks the lookups of another")
			}
			if answerFor(s, 0, "db") != dns.RcodeSuccess {
				t.Error("a known name doesn't resolve")
			}
		})
	}
}

func TestNameWithoutNamespaceIsTheCallersOwn(t *testing.T) {
	s := newServer(t, "")
	s.config.Caller = func(netip.Addr) (api.SlotName, bool) { return api.SlotName{Job: "staging:report"}, true }
	database := func(name, job, address string) *model.Service {
		return &model.Service{Name: name, Version: 1, Job: job, Task: "db", Address: netip.MustParseAddr(address),
			Ports: []api.ServicePort{{Label: "sql", At: 5432}}, Endpoints: []model.Endpoint{{}}}
	}
	s.config.Table.Apply(&rpc.RoutingUpdate{Services: []*model.Service{
		database("db.shop.staging.ns", "staging:shop", "10.83.0.4"),
		database("db.shop.default.ns", "shop", "10.83.0.2"),
		{Name: "db.staging.ns", Version: 1, Missing: true},
	}})
	for name, want := range map[string]string{
		"db.shop":                      "NOERROR 10.83.0.4",
		"db.shop.default.ns":           "NOERROR 10.83.0.2",
		"db":                           "NXDOMAIN +SOA",
		"_sql._tcp.db.shop":            "NOERROR 0 1 5432 0.db.shop.cube.internal.",
		"_sql._tcp.db.shop.default.ns": "NOERROR 0 1 5432 0.db.shop.default.ns.cube.internal.",
	} {
		question := new(dns.Msg).SetQuestion(name+"."+zone, dns.TypeA)
		if name[0] == '_' {
			question.Question[0].Qtype = dns.TypeSRV
		}
		reply := new(dns.Msg).SetReply(question)
		reply.Rcode = s.searchedAnswer(netip.Addr{}, question, reply)
		if got := describe(reply); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}
