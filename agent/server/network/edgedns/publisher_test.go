package edgedns

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	"cube/agent/server/network/dnszone"
	"cube/api"
	"cube/fsm"
)

func TestDeadEdgeLeavesAndReturns(t *testing.T) {
	inWorld(t, func(w *world) {
		w.silence(3)
		w.after(15*time.Second, 1, 2, 3)
		w.after(5*time.Second, 1, 2)
		w.reports("Check that the servers can reach 192.0.2.3:80")
		w.silence()
		w.after(time.Minute, 1, 2)
		w.after(5*time.Second, 1, 2, 3)
		w.reports("")
		w.wrote(2)
	})
}

func TestLostAgentAndElectionChangeNothing(t *testing.T) {
	inWorld(t, func(w *world) {
		w.Apply(&fsm.NodesDown{Nodes: []string{"e2"}})
		w.elect()
		w.after(time.Hour, 1, 2, 3)
		w.wrote(0)
	})
}

func TestLeaderDoubtsItself(t *testing.T) {
	inWorld(t, func(w *world) {
		w.silence(2, 3)
		w.after(time.Hour, 1, 2, 3)
		w.reports("The leader reaches too few edges")
		w.silence(3) // The network doesn't return for all at once.
		w.after(10*time.Second, 1, 2, 3)
		w.silence(1, 2, 3)
		w.Sleep(time.Minute)
		w.Apply(&fsm.NodesDown{Nodes: []string{"e2", "e3"}})
		w.after(time.Hour, 1, 2, 3)
		w.reports("No other edge is ready")
		w.wrote(0)
		w.silence(2, 3)
		w.after(10*time.Second, 1)
	})
}

func TestDeposedLeaderWritesNothing(t *testing.T) {
	inWorld(t, func(w *world) {
		w.notLeading.set(errors.New("not the leader"))
		w.silence(3)
		w.after(time.Hour, 1, 2, 3)
	})
}

func TestFlappingEdge(t *testing.T) {
	for period, writes := range map[time.Duration]int{10 * time.Second: 0, 20 * time.Second: 1, 55 * time.Second: 1} {
		inWorld(t, func(w *world) {
			for range 20 {
				w.silence(3)
				w.Sleep(period)
				w.silence()
				w.Sleep(period)
			}
			w.wrote(writes)
		})
	}
}

func TestDrainWaitsForProviderNameServersAndTTL(t *testing.T) {
	inWorld(t, func(w *world) {
		w.zoneErr.set(errors.New("wrong key"))
		w.drain("e2")
		w.elect()
		w.after(5*time.Minute, 1, 2, 3)
		w.reports("wrong key")
		w.drained("e2", false)
		w.zoneErr.set(nil)
		w.lagging.set(true)
		w.after(5*time.Minute, 1, 3)
		w.reports("")
		w.lagging.set(false)
		w.elect()
		w.Sleep(recordTTL)
		w.drained("e2", false)
		w.Sleep(expiryMargin)
		w.drained("e2", true)
	})
}

func TestDrainWaitsForAnEarlierLongTTL(t *testing.T) {
	inWorld(t, func(w *world) {
		w.add(w.Context(), dnszone.AddressRecord(name, ip(2), 30*time.Minute))
		w.Sleep(readInterval)
		w.elect()
		w.drain("e2")
		w.after(30*time.Minute, 1, 3)
		w.drained("e2", false)
		w.Sleep(expiryMargin)
		w.drained("e2", true)
	})
}

func TestDrainOfTheLastWorkingEdgeWaitsUntilItsDeadline(t *testing.T) {
	inWorld(t, func(w *world) {
		w.drain("e2")
		w.drain("e3")
		w.after(probeInterval, 1)
		w.drain("e1")
		w.after(api.DefaultDrainDeadline-time.Second, 1)
		w.drained("e1", false)
		w.Sleep(time.Second)
		w.drained("e1", true)
	})
}

func TestOnlyEdgeDrainsAtOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		w.Apply(&fsm.RemoveNode{Node: "e2"})
		w.Apply(&fsm.SetEdgePermission{Node: "e3"})
		w.after(probeInterval, 1)
		w.drain("e1")
		w.drained("e1", true)
	})
}

func TestNewAddressNeedsAnOperator(t *testing.T) {
	inWorld(t, func(w *world) {
		w.register(3, ip(9))
		w.after(time.Hour, 1, 2, 3)
		w.reports("cube node edge -allow e3")
		w.Apply(&fsm.SetEdgePermission{Node: "e3", Allowed: true})
		w.after(2*time.Minute, 1, 2, 9)
		w.reports("")
	})
}

func TestForeignAddressStopsAllChanges(t *testing.T) {
	inWorld(t, func(w *world) {
		w.add(w.Context(), dnszone.AddressRecord(name, ip(9), time.Hour))
		w.silence(3)
		w.after(time.Hour, 1, 2, 3, 9)
		w.reports("It points to 192.0.2.9")
		w.wrote(1)
	})
}

func TestRestoredCopyWaitsForAdoption(t *testing.T) {
	for _, marked := range []bool{true, false} {
		inWorld(t, func(w *world) {
			if !marked {
				w.delete(w.Context(), w.publisher.marker())
			}
			w.Apply(&fsm.RaiseEpoch{})
			w.silence(3)
			w.after(time.Hour, 1, 2, 3)
			w.reports("cube route adopt edges.test")
			if err := w.publisher.adopt(w.Context()); err != nil {
				w.Fatal(err)
			}
			w.after(probeInterval, 1, 2)
		})
	}
}

func TestIPv6DoesNotReplaceIPv4(t *testing.T) {
	ipv6 := netip.MustParseAddr("2001:db8::1")
	good := &edge{node: &api.Node{}, health: health{successes: 1}}
	published := map[netip.Addr]time.Duration{ip(1): recordTTL, ipv6: recordTTL}
	if p := makePlan(edges{ipv6: good}, published); !p.empty() {
		t.Errorf("the last A record must stay: %+v", p)
	}
	if p := makePlan(edges{ip(1): good}, published); len(p.remove) != 1 {
		t.Errorf("the last AAAA record may go: %+v", p)
	}
}

func TestAdviceForAnUnmanagedName(t *testing.T) {
	inWorld(t, func(w *world) {
		record := dnszone.AddressRecord("shop.test", ip(3), time.Hour)
		w.add(w.Context(), record)
		w.Apply(&fsm.SetSettings{Settings: api.Settings{UI: api.UIHost{Host: "shop.test"}}})
		w.Apply(&fsm.NodesDown{Nodes: []string{"e3"}})
		w.Sleep(time.Minute)
		w.reports("") // The edge still answers.
		w.silence(3)
		w.Sleep(time.Minute)
		w.reports("Remove 192.0.2.3 from the A records of shop.test")
		w.Apply(&fsm.RemoveNode{Node: "e3"})
		w.Sleep(time.Minute)
		w.reports("node e3, which is no longer an edge")
		w.delete(w.Context(), record)
		w.Sleep(time.Minute)
		w.reports("")
	})
}
