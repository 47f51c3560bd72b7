package sessions

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/goleak"

	"cube/api"
	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func at(seconds int) time.Time { return time.Unix(int64(seconds), 0) }

func session(node string) []rpc.NodeSession {
	return []rpc.NodeSession{{Node: node, Incarnation: 1, Load: &api.NodeLoad{CPU: 7}}}
}

// TestDirectory checks the connection status of a node after each of a series of reports.
func TestDirectory(t *testing.T) {
	report := func(server string, boot, seq uint64, full bool, up, down []rpc.NodeSession) *rpc.SessionReport {
		return &rpc.SessionReport{Server: server, Boot: boot, Seq: seq, Full: full, Up: up, Down: down}
	}
	type step struct {
		at     int
		report *rpc.SessionReport // nil to just advance the clock
		full   bool               // the directory must request all sessions
		want   Contact
	}
	never := Contact{Since: at(0)}
	up := func(server string, lastReport int) Contact {
		return Contact{Connected: true, Server: server, LastSeen: at(lastReport)}
	}
	tests := []struct {
		name  string
		steps []step
	}{
		{"new leader", []step{{1, nil, false, never}}},
		{"connect and disconnect", []step{
			{1, report("a", 1, 1, true, nil, nil), false, never},
			{2, report("a", 1, 2, false, session("n"), nil), false, up("a", 2)},
			{4, report("a", 1, 3, false, nil, session("n")), false,
				Contact{Since: at(4), Observed: true, LastSeen: at(4)}},
		}},
		{"missing report", []step{
			{1, report("a", 1, 1, true, session("n"), nil), false, up("a", 1)},
			{2, report("a", 1, 3, false, nil, session("n")), true, up("a", 1)},
			{3, report("a", 1, 4, true, nil, nil), false, Contact{Since: at(3), Observed: true, LastSeen: at(3)}},
		}},
		{"first report is not full",
			[]step{{1, report("a", 1, 7, false, session("n"), nil), true, never}}},
		{"server restarts", []step{
			{1, report("a", 1, 1, true, session("n"), nil), false, up("a", 1)},
			{5, report("a", 2, 1, true, nil, nil), false, Contact{Since: at(5), LastSeen: at(5)}},
		}},
		{"server stops reporting", []step{
			{1, report("a", 1, 1, true, session("n"), nil), false, up("a", 1)},
			{10, nil, false, up("a", 1)},
			{11, nil, false, Contact{Since: at(1), LastSeen: at(1)}},
		}},
		{"node moves before the old server notices", []step{
			{1, report("a", 1, 1, true, session("n"), nil), false, up("a", 1)},
			{2, report("b", 1, 1, true, session("n"), nil), false, up("b", 2)},
			{3, report("a", 1, 2, false, nil, session("n")), false, up("b", 3)},
		}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			d := NewDirectory("leader", at(0))
			for i, s := range test.steps {
				if s.report != nil {
					if got := d.Report(s.report, at(s.at)); got.Full != s.full {
						t.Errorf("step %d: Full is %v, want %v", i, got.Full, s.full)
					}
				}
				if got := d.Contact("n", at(s.at)); got != s.want {
					t.Errorf("step %d: got %+v, want %+v", i, got, s.want)
				}
			}
		})
	}
}

func TestExcess(t *testing.T) {
	for _, test := range []struct {
		sessions int
		share    float64
		want     float64
	}{
		{4, 0, 0}, {0, 2, 0}, {2, 2, 0}, {5, 4, 0}, {6, 4, 2.0 / 6}, {1, 0.5, 0}, {2, 0.67, 1.33 / 2},
		{8, 2.67, 5.33 / 8}, {3, 2.67, 0},
	} {
		r := NewRegistry()
		for i := range test.sessions {
			r.Add(string(rune('a'+i)), 1, &link{})
		}
		r.setBalance(rpc.SessionAnswer{Share: test.share})
		if got := r.Excess(); math.Abs(got-test.want) > 1e-9 {
			t.Errorf("%d sessions with share %g: excess is %g, want %g", test.sessions, test.share, got, test.want)
		}
	}
	d := NewDirectory("leader", at(0))
	d.Report(&rpc.SessionReport{Server: "a", Boot: 1, Seq: 1, Full: true, Up: session("n")}, at(1))
	if got := d.Report(&rpc.SessionReport{Server: "b", Boot: 1, Seq: 1, Full: true, Up: session("m")},
		at(2)).Share; got != 1 {
		t.Errorf("two servers with two sessions: share is %g, want 1", got)
	}
	if got := d.Report(&rpc.SessionReport{Server: "b", Boot: 1, Seq: 2}, at(12)).Share; got != 2 {
		t.Errorf("one server with two sessions: share is %g, want 2", got)
	}
}

// TestLeaderHasNoSessions checks that the leader of a large cluster is told to shed its sessions, unless it was just
// elected or no other server is running.
func TestLeaderHasNoSessions(t *testing.T) {
	many := func(prefix string, n int) (out []rpc.NodeSession) {
		for i := range n {
			out = append(out, rpc.NodeSession{Node: fmt.Sprint(prefix, i), Incarnation: 1})
		}
		return out
	}
	d := NewDirectory("a", at(0))
	report := func(server string, seq uint64, up []rpc.NodeSession, second int) *rpc.SessionAnswer {
		return d.Report(&rpc.SessionReport{Server: server, Boot: 1, Seq: seq, Full: seq == 1, Up: up}, at(second))
	}
	if got := report("a", 1, many("a", OffloadThreshold), 6); got.None {
		t.Error("a single server should keep its sessions")
	}
	report("b", 1, many("b", OffloadThreshold), 6)
	report("c", 1, many("c", OffloadThreshold), 6)
	if got := report("a", 2, nil, 7); !got.None || got.Share != 1.5*OffloadThreshold {
		t.Errorf("the leader got %+v", got)
	}
	if got := report("b", 2, nil, 7); got.None || got.Share != 1.5*OffloadThreshold {
		t.Errorf("a follower got %+v", got)
	}
	if got := report("a", 3, nil, 20); got.None { // the others no longer report
		t.Errorf("the last server got %+v", got)
	}
	d = NewDirectory("a", at(0))
	report("b", 1, many("b", OffloadThreshold), 1)
	if got := report("a", 1, nil, 1); got.None {
		t.Error("a new leader should keep its sessions for a while")
	}
	r := NewRegistry()
	r.Add("n", 1, &link{})
	r.setBalance(rpc.SessionAnswer{Share: 10, None: true})
	if !r.ShouldRedirect() || r.Excess() != 0 {
		t.Errorf("Redirect is %t and Excess is %g, want true and 0", r.ShouldRedirect(), r.Excess())
	}
}

// TestLoadsAreCached checks that Loads copies the loads at most once per second.
func TestLoadsAreCached(t *testing.T) {
	d := NewDirectory("a", at(0))
	report := func(seq uint64, cpu int64) {
		d.Report(&rpc.SessionReport{Server: "b", Boot: 1, Seq: seq, Full: seq == 1,
			Up: []rpc.NodeSession{{Node: "n", Incarnation: 1, Load: &api.NodeLoad{CPU: cpu}},
				{Node: "m", Incarnation: 1}}}, at(1))
	}
	report(1, 5)
	first := d.Loads(at(2))
	if len(first) != 1 || first["n"].CPU != 5 {
		t.Errorf("got loads %+v", first)
	}
	report(2, 7)
	if got := d.Loads(at(2).Add(loadCacheTTL - 1))["n"].CPU; got != 5 {
		t.Errorf("the load is %d within a second, want 5", got)
	}
	if got := d.Loads(at(2).Add(loadCacheTTL))["n"].CPU; got != 7 || first["n"].CPU != 5 {
		t.Errorf("the load is %d after a second, want 7; the old copy has %d, want 5", got, first["n"].CPU)
	}
}

// TestIntervalsGrow checks that the total rate of pings and load reports is limited.
func TestIntervalsGrow(t *testing.T) {
	r := NewRegistry()
	for i := range 1000 {
		r.Add(fmt.Sprint(i), 1, &link{})
	}
	if r.PingInterval() != 5*time.Second || r.LoadInterval() != 10*time.Second {
		t.Errorf("1000 sessions are pinged every %s and report their load every %s", r.PingInterval(), r.LoadInterval())
	}
}

func TestLoadsArePassedOnOnceInAnInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewRegistry()
		for i := range 1000 {
			r.Add(fmt.Sprint(i), 1, &link{})
		}
		r.take(true)
		r.SetLoad("0", 1, &api.NodeLoad{CPU: 1})
		if up, _ := r.take(false); len(up) != 1 {
			t.Fatalf("the first load was held back: %+v", up)
		}
		r.SetLoad("0", 1, &api.NodeLoad{CPU: 2})
		r.SetLoad("0", 1, &api.NodeLoad{CPU: 3})
		if up, _ := r.take(false); len(up) != 0 {
			t.Fatalf("a load was passed on early: %+v", up)
		}
		time.Sleep(r.LoadInterval())
		if up, _ := r.take(false); len(up) != 1 || up[0].Load.CPU != 3 {
			t.Errorf("got %+v after the interval, want the latest load", up)
		}
	})
}

func TestProbe(t *testing.T) {
	r := NewRegistry()
	one, two, other := &link{}, &link{}, &link{}
	r.Add("n", 1, one)
	remove := r.Add("n", 2, two)
	r.Add("m", 1, other)
	r.Probe("n")
	remove()
	r.Probe("n")
	r.Probe("nobody")
	if one.probed != 2 || two.probed != 1 || other.probed != 0 {
		t.Errorf("probed %d, %d and %d times, want 2, 1 and 0", one.probed, two.probed, other.probed)
	}
}

func TestTwoIncarnations(t *testing.T) {
	d := NewDirectory("leader", at(0))
	d.Report(&rpc.SessionReport{Server: "a", Boot: 1, Seq: 1, Full: true,
		Up: []rpc.NodeSession{{Node: "n", Incarnation: 1}}}, at(1))
	d.Report(&rpc.SessionReport{Server: "b", Boot: 1, Seq: 1, Full: true,
		Up: []rpc.NodeSession{{Node: "n", Incarnation: 2}}}, at(1))
	for incarnation, want := range map[uint64]string{1: "a", 2: "b", 3: ""} {
		if got := d.ServerOf("n", incarnation, at(2)); got != want {
			t.Errorf("incarnation %d is at server %q, want %q", incarnation, got, want)
		}
	}
	if d.Sessions() != 2 {
		t.Errorf("got %d sessions, want 2", d.Sessions())
	}
	d.Report(&rpc.SessionReport{Server: "a", Boot: 1, Seq: 2,
		Down: []rpc.NodeSession{{Node: "n", Incarnation: 1}, {Node: "n", Incarnation: 9}}}, at(2))
	if d.Sessions() != 1 {
		t.Errorf("got %d sessions, want 1", d.Sessions())
	}
	d.Report(&rpc.SessionReport{Server: "b", Boot: 1, Seq: 2, Full: true}, at(2))
	if d.Sessions() != 0 {
		t.Errorf("got %d sessions, want 0", d.Sessions())
	}
}

type link struct {
	closed bool
	probed int
}

func (l *link) Transport() http.RoundTripper { return http.DefaultTransport }
func (l *link) Close() error                 { l.closed = true; return nil }
func (l *link) Probe()                       { l.probed++ }

func TestRegistryReplacesSession(t *testing.T) {
	r := NewRegistry()
	first, second := &link{}, &link{}
	removeFirst := r.Add("n", 1, first)
	removeSecond := r.Add("n", 1, second)
	if !first.closed || second.closed || r.Len() != 1 {
		t.Errorf("first closed is %v, second closed is %v, with %d sessions", first.closed, second.closed, r.Len())
	}
	removeFirst() // must not remove the second session
	if _, ok := r.Transport("n", 1); !ok {
		t.Error("removing the old session removed the new one, too")
	}
	if _, ok := r.Transport("n", 2); ok {
		t.Error("got the transport of another incarnation")
	}
	removeSecond()
	if r.Len() != 0 {
		t.Errorf("got %d sessions, want 0", r.Len())
	}
}

// TestReporter checks that a new leader first gets all sessions. After that, session changes are reported immediately,
// and node loads periodically. After a lost report, all sessions are sent again.
func TestReporter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var (
			elected signal.Broadcast
			leader  = ""
			lose    = false
			reports = make(chan rpc.SessionReport, 100)
			reg     = NewRegistry()
		)
		r := &Reporter{
			Server: "a", Boot: 1, Registry: reg, Logger: hclog.NewNullLogger(),
			Leader: func() string { return leader }, LeaderChanged: elected.Wait,
			Send: func(_ context.Context, _ string, r *rpc.SessionReport) (*rpc.SessionAnswer, error) {
				if lose {
					lose = false
					return nil, api.Errorf(api.CodeUnavailable, "lost")
				}
				reports <- *r
				return &rpc.SessionAnswer{}, nil
			},
		}
		ctx, cancel := context.WithCancel(context.Background())
		ended := make(chan error, 1)
		go func() { ended <- r.Run(ctx) }()
		expect := func(what string, full bool, up, down int) {
			t.Helper()
			synctest.Wait()
			if len(reports) != 1 {
				t.Fatalf("%s: got %d reports, want 1", what, len(reports))
			}
			if got := <-reports; got.Full != full || len(got.Up) != up || len(got.Down) != down {
				t.Errorf("%s: got full %v, %d up, %d down; want %v, %d, %d", what, got.Full, len(got.Up), len(got.Down),
					full, up, down)
			}
		}
		remove := reg.Add("n1", 1, &link{})
		synctest.Wait()
		if len(reports) > 0 {
			t.Error("sent a report without a leader")
		}
		leader = "l1"
		elected.Notify()
		expect("first leader", true, 1, 0)
		reg.Add("n2", 1, &link{})
		expect("node connected", false, 1, 0)
		remove()
		expect("node disconnected", false, 0, 1)
		reg.SetLoad("n2", 1, &api.NodeLoad{CPU: 1})
		synctest.Wait()
		if len(reports) > 0 {
			t.Error("a load was reported at once")
		}
		time.Sleep(reportInterval)
		expect("load", false, 1, 0)
		time.Sleep(reportInterval)
		expect("no change", false, 0, 0)
		lose = true
		reg.Add("n3", 1, &link{})
		synctest.Wait()
		time.Sleep(reportRetry)
		expect("after a lost report", true, 2, 0)
		leader = "l2"
		elected.Notify()
		expect("new leader", true, 2, 0)
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}
