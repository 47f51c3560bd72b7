package edgedns

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/core/loop"
	"cube/agent/server/core/loop/looptest"
	"cube/agent/server/network/dnszone"
	"cube/api"
	"cube/fsm"
)

const name = "edges.test"

func ip(n int) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, 2, byte(n)}) }

// world has the edges e1 to e3, a leader on e1's machine, and a zone that lists all three.
type world struct {
	*looptest.Cluster
	publisher *publisher
	advisor   *advisor
	depose    func()

	stored              latest[[]dnszone.Record]
	writes              latest[int]
	silent              latest[[]int]
	zoneErr, notLeading latest[error]
	lagging             latest[bool] // a name server still has all deleted records
}

func inWorld(t *testing.T, story func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{Cluster: looptest.New(t), depose: func() {}}
		for n := 1; n <= 3; n++ {
			id := fmt.Sprint("e", n)
			w.Apply(&fsm.AcceptMember{Member: api.MemberKey{ID: id, Name: id, Role: api.RoleClient, Edge: true}})
			w.register(n, ip(n))
			w.add(t.Context(), dnszone.AddressRecord(name, ip(n), recordTTL))
		}
		w.elect()
		defer func() { w.depose() }()
		w.writes.set(0)
		story(w)
	})
}

func (w *world) register(n int, public netip.Addr) {
	w.Apply(&fsm.RegisterNode{Ready: true, Node: &api.Node{ID: fmt.Sprint("e", n), Address: ip(n).String(),
		Edge:       &api.EdgeInfo{HTTPPort: 80},
		Attributes: map[string]string{api.AttributePublicAddresses: public.String()}}})
}

// elect replaces the leader.
func (w *world) elect() {
	w.depose()
	state := loop.State{Machine: w.Machine, Now: time.Now, Logger: hclog.NewNullLogger(),
		Apply: func(b fsm.Body) error { return w.Write(b, "leader/dns") }}
	w.publisher = &publisher{State: state, name: name, zone: w,
		prober: &prober{State: state, probe: w.probe, self: ip(1)},
		verify: func(context.Context) error { return w.notLeading.get() }}
	w.advisor = &advisor{State: state, managed: []string{name}, probe: w.probe, lookup: w.records}
	ctx, cancel := context.WithCancel(w.Context())
	var all sync.WaitGroup
	for _, run := range []func(context.Context) error{w.publisher.run, w.publisher.prober.run, w.advisor.run} {
		all.Go(func() {
			if err := run(ctx); err != nil {
				w.Error(err)
			}
		})
	}
	w.depose = func() {
		cancel()
		all.Wait()
	}
	synctest.Wait()
}

func (w *world) silence(edges ...int) { w.silent.set(edges) }

func (w *world) probe(_ context.Context, target netip.AddrPort) error {
	if slices.Contains(w.silent.get(), int(target.Addr().As4()[3])) {
		time.Sleep(probeTimeout)
		return errNoAnswer
	}
	return nil
}

func (w *world) open(context.Context) error                  { return w.zoneErr.get() }
func (w *world) serves(context.Context, dnszone.Record) bool { return w.lagging.get() }

func (w *world) records(_ context.Context, name string) ([]dnszone.Record, error) {
	return slices.DeleteFunc(slices.Clone(w.stored.get()), func(r dnszone.Record) bool { return r.Name != name }), nil
}

func (w *world) add(ctx context.Context, records ...dnszone.Record) error {
	w.delete(ctx, records...)
	w.stored.set(slices.Concat(w.stored.get(), records))
	return nil
}

func (w *world) delete(_ context.Context, records ...dnszone.Record) error {
	w.writes.set(w.writes.get() + 1)
	for _, r := range records {
		w.stored.set(slices.DeleteFunc(slices.Clone(w.stored.get()), func(old dnszone.Record) bool {
			return old.Name == r.Name && old.Value == r.Value
		}))
	}
	return nil
}

// after lets time pass, and checks which addresses are published.
func (w *world) after(d time.Duration, want ...int) {
	w.Helper()
	w.Sleep(d)
	var got []int
	records, _ := w.records(w.Context(), name)
	for _, r := range records {
		got = append(got, int(r.Address().As4()[3]))
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		w.Fatalf("published %v, want %v", got, want)
	}
}

// reports checks the status. An empty text stands for no problems.
func (w *world) reports(want string) {
	w.Helper()
	got := fmt.Sprint(slices.Concat(w.publisher.problems.get(), w.publisher.prober.problems.get(),
		w.advisor.problems.get()))
	if !strings.Contains(got, want) || (want == "" && got != "[]") {
		w.Fatalf("problems: %s, want %q", got, want)
	}
}

func (w *world) wrote(want int) {
	w.Helper()
	if got := w.writes.get(); got != want {
		w.Fatalf("%d writes, want %d", got, want)
	}
}

func (w *world) drain(node string) {
	w.Apply(&fsm.DrainNode{Node: node, Begin: &api.DrainRequest{Reboot: true}})
}

func (w *world) drained(node string, want bool) {
	w.Helper()
	w.Apply(&fsm.DrainNode{Node: node})
	if n := w.Machine.Snapshot().Node(node); n.Drain.Active() == want {
		w.Fatalf("the drain's stage is %s, with the records %v", n.Drain.Stage, n.EdgeRecords)
	}
}
