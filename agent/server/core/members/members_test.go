package members

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/goleak"

	"cube/api"
	"cube/internal/model"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func seen(members ...api.Member) []MemberState {
	var out []MemberState
	for _, m := range members {
		m.Role = api.RoleServer
		if m.Status == "" {
			m.Status = api.MemberAlive
		}
		if m.RPCAddr == "" {
			m.RPCAddr = m.ID + ":5556"
		}
		out = append(out, MemberState{Member: m})
	}
	return out
}

func TestBootstrapPeers(t *testing.T) {
	server := func(id string, expect int) api.Member { return api.Member{ID: id, Name: id, Expect: expect} }
	tests := []struct {
		name    string
		self    api.Member
		joining bool
		others  []api.Member
		want    string
		why     string
	}{
		{"alone, no -join", server("a", 0), false, nil, "a", ""},
		{"alone, -bootstrap-expect 1", server("a", 1), false, nil, "a", ""},
		{"-join alone never bootstraps", server("a", 0), true, nil, "", "add this server"},
		{"-join -bootstrap-expect 1", server("a", 1), true, nil, "", "add this server"},
		{"missing server", server("a", 3), true, []api.Member{server("b", 3)}, "", "found 2 of 3"},
		{"lowest ID bootstraps", server("a", 3), true, []api.Member{server("c", 3), server("b", 3)}, "a b c",
			""},
		{"not the lowest ID", server("b", 3), false, []api.Member{server("a", 3), server("c", 3)}, "",
			"server a to bootstrap"},
		{"too many servers", server("a", 3), false, []api.Member{server("b", 3), server("c", 3), server("d", 3)},
			"", "found 4 of 3"},
		{"different -bootstrap-expect", server("a", 3), false, []api.Member{server("b", 3), server("c", 5)}, "",
			"must match"},
		{"server with state", server("a", 3), false, []api.Member{server("b", 3), {ID: "c", Name: "c", HasState: true}},
			"",
			"already belongs to a cluster"},
		{"server with a cluster ID", server("a", 3), false,
			[]api.Member{server("b", 3), {ID: "c", Name: "c", Expect: 3, ClusterID: "x"}}, "",
			"already belongs to a cluster"},
		{"failed server", server("a", 2), false,
			[]api.Member{server("b", 2), {ID: "c", Name: "c", Expect: 2, Status: api.MemberFailed}}, "a b", ""},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			got, reason := BootstrapPeers(test.self, test.joining, seen(test.others...))
			var ids []string
			for _, m := range got {
				ids = append(ids, m.ID)
			}
			if s := strings.Join(ids, " "); s != test.want || !strings.Contains(reason, test.why) {
				t.Errorf("got peers %q (reason %q), want %q (%q)", s, reason, test.want, test.why)
			}
		})
	}
}

func TestVoters(t *testing.T) {
	now := time.Unix(1000, 0)
	voter := func(id string) raft.Server {
		return raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id + ":5556")}
	}
	follower := func(id string) raft.Server {
		s := voter(id)
		s.Suffrage = raft.Nonvoter
		return s
	}
	tests := []struct {
		name    string
		config  []raft.Server
		servers []api.Member
		failing string
		want    string // expected change; "" if none
	}{
		{"no change", []raft.Server{voter("a"), voter("b")}, []api.Member{{ID: "a"}, {ID: "b"}}, "", ""},
		{"new server", []raft.Server{voter("a")}, []api.Member{{ID: "a"}, {ID: "b"}}, "",
			"add b Nonvoter b:5556"},
		{"server of another cluster", []raft.Server{voter("a")}, []api.Member{{ID: "b", ClusterID: "other"}}, "", ""},
		{"failed new server", []raft.Server{voter("a")}, []api.Member{{ID: "b", Status: api.MemberFailed}}, "",
			""},
		{"failed voter", []raft.Server{voter("a"), voter("b")},
			[]api.Member{{ID: "a"}, {ID: "b", Status: api.MemberFailed}}, "", ""},
		{"removed server", []raft.Server{voter("a")},
			[]api.Member{{ID: "b", ClusterID: "c1", HasState: true}}, "", ""},
		{"healthy for long enough", []raft.Server{voter("a"), follower("b")},
			[]api.Member{{ID: "b", ClusterID: "c1", HasState: true}}, "", "add b Voter b:5556"},
		{"no response", []raft.Server{voter("a"), follower("b")}, []api.Member{{ID: "b", ClusterID: "c1"}}, "b",
			""},
		{"not caught up", []raft.Server{voter("a"), follower("b")}, []api.Member{{ID: "b"}}, "", ""},
		{"new address", []raft.Server{voter("a"), voter("b")},
			[]api.Member{{ID: "b", ClusterID: "c1", RPCAddr: "new:1"}}, "",
			"add b Voter new:1"},
		{"new server at a failed one's address", []raft.Server{voter("a"), voter("b")},
			[]api.Member{{ID: "b", Status: api.MemberFailed}, {ID: "n", RPCAddr: "b:5556"}}, "", "remove b"},
		{"new server at a living one's address", []raft.Server{voter("a"), voter("b")},
			[]api.Member{{ID: "b"}, {ID: "n", RPCAddr: "b:5556"}}, "", ""},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			v := Voters{Self: "a"}
			failing := map[string]bool{test.failing: true}
			change, recheckAt := v.Next(now, "c1", test.config, seen(test.servers...), failing)
			if change == nil && !recheckAt.IsZero() {
				if !recheckAt.Equal(now.Add(StabilizationTime)) {
					t.Errorf("next check is at %s", recheckAt)
				}
				change, _ = v.Next(recheckAt.Add(-time.Millisecond), "c1", test.config, seen(test.servers...),
					failing)
				if change != nil {
					t.Errorf("change is too early: %+v", change)
				}
				change, _ = v.Next(recheckAt, "c1", test.config, seen(test.servers...), failing)
			}
			got := ""
			switch {
			case change != nil && change.Remove:
				got = "remove " + string(change.Server.ID)
			case change != nil:
				got = "add " + string(change.Server.ID) + " " + change.Server.Suffrage.String() + " " +
					string(change.Server.Address)
			}
			if got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

// TestHealthyTimeRestarts checks that one failure resets a new server's stabilization timer.
func TestHealthyTimeRestarts(t *testing.T) {
	now := time.Unix(1000, 0)
	config := []raft.Server{{ID: "a", Address: "a:5556"}, {ID: "b", Address: "b:5556", Suffrage: raft.Nonvoter}}
	well := seen(api.Member{ID: "b", ClusterID: "c1"})
	v := Voters{Self: "a"}
	v.Next(now, "c1", config, well, nil)
	v.Next(now.Add(9*time.Second), "c1", config, well, map[string]bool{"b": true})
	if change, recheckAt := v.Next(now.Add(11*time.Second), "c1", config, well, nil); change != nil ||
		!recheckAt.Equal(now.Add(21*time.Second)) {
		t.Errorf("after a failure: got %+v, next check at %s", change, recheckAt)
	}
}

func TestRoster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var onFailed []string
		r := NewRoster([]api.Member{{ID: "s", NodeID: "n", Role: api.RoleServer, Status: api.MemberAlive}},
			func(node string) {
				onFailed = append(onFailed, node)
			})
		events := make(chan model.MemberEvent)
		ctx, cancel := context.WithCancel(context.Background())
		ended := make(chan error, 1)
		go func() { ended <- r.Run(ctx, events) }()
		start := time.Now()
		time.Sleep(time.Second)
		events <- model.MemberEvent{Member: api.Member{ID: "s", NodeID: "n", Role: api.RoleServer,
			Status: api.MemberAlive, Name: "new"}}
		synctest.Wait()
		if s, ok := r.Server("s"); !ok || s.Name != "new" || !s.Since.Equal(start) {
			t.Errorf("Since changed with the name: %+v, %v", s, ok)
		}
		changed := r.Changed.Wait()
		events <- model.MemberEvent{Member: api.Member{ID: "s", NodeID: "n", Role: api.RoleServer,
			Status: api.MemberFailed}}
		<-changed
		if got := r.Node("n"); got != api.MemberFailed {
			t.Errorf("the node in a failed server's agent is %q, want failed", got)
		}
		synctest.Wait()
		if !slices.Equal(onFailed, []string{"n"}) {
			t.Errorf("probed nodes %v, want n", onFailed)
		}
		for _, m := range []api.Member{ // the agent has changed from server to client
			{ID: "n", NodeID: "n", Role: api.RoleClient, Status: api.MemberAlive},
			{ID: "s", NodeID: "n", Role: api.RoleServer, Status: api.MemberLeft},
		} {
			events <- model.MemberEvent{Member: m}
		}
		synctest.Wait()
		if got := r.Node("n"); got != api.MemberAlive {
			t.Errorf("the node is %q after its agent changed its role, want alive", got)
		}
		events <- model.MemberEvent{Member: api.Member{ID: "c", Role: api.RoleClient, Status: api.MemberAlive}}
		synctest.Wait()
		if r.Node("c") != api.MemberAlive || r.Node("nobody") != "" || len(r.Servers()) != 1 {
			t.Errorf("node c is %q, unknown node is %q, and %d servers", r.Node("c"), r.Node("nobody"),
				len(r.Servers()))
		}
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

func TestSecondVoterWaitsForTheThird(t *testing.T) {
	now := time.Unix(1e9, 0)
	config := []raft.Server{{ID: "a", Address: "a:5556"}, {ID: "b", Address: "b:5556", Suffrage: raft.Nonvoter},
		{ID: "c", Address: "c:5556", Suffrage: raft.Nonvoter}}
	servers := seen(api.Member{ID: "b", ClusterID: "c1"}, api.Member{ID: "c", ClusterID: "c1"})
	promotes := func(failing string, after time.Duration) bool {
		v := Voters{Self: "a", ThirdDue: now.Add(time.Hour)}
		v.Next(now, "c1", config, servers, map[string]bool{failing: true})
		change, _ := v.Next(now.Add(after), "c1", config, servers, map[string]bool{failing: true})
		return change != nil
	}
	if !promotes("", StabilizationTime) {
		t.Error("two stable servers don't vote")
	}
	if promotes("c", time.Minute) {
		t.Error("the second server votes while the third doesn't respond")
	}
	if !promotes("c", time.Hour) {
		t.Error("the second server waits for ever")
	}
}
