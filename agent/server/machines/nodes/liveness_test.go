package nodes

import (
	"slices"
	"testing"
	"time"

	"cube/agent/server/core/loop"
	"cube/agent/server/core/sessions"
	"cube/api"
)

func TestDeadlines(t *testing.T) {
	g := GracePeriods{Node: 5 * time.Second, Disconnect: 30 * time.Second}
	tests := []struct {
		name    string
		contact sessions.Contact
		gossip  api.MemberStatus
		want    int // deadline in seconds; negative means never
	}{
		{"connected and alive", sessions.Contact{Connected: true}, api.MemberAlive, -1},
		{"connected, failed in gossip", sessions.Contact{Connected: true}, api.MemberFailed, -1},
		{"disconnected, failed in gossip", sessions.Contact{Since: at(0), Observed: true}, api.MemberFailed, 5},
		{"disconnected, left gracefully", sessions.Contact{Since: at(0), Observed: true}, api.MemberLeft,
			30},
		{"disconnected, alive in gossip", sessions.Contact{Since: at(0), Observed: true}, api.MemberAlive, 30},
		{"disconnected, unknown to gossip", sessions.Contact{Since: at(0), Observed: true}, "", 30},
		{"disconnect not seen by the new leader", sessions.Contact{Since: at(0)}, api.MemberFailed, 30},
		{"node's server failed", sessions.Contact{Since: at(3), Observed: false}, api.MemberAlive, 33},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			got, reason, ok := g.deadline(test.contact, test.gossip, false)
			switch {
			case ok != (test.want >= 0):
				t.Errorf("has deadline = %v, want %v", ok, test.want >= 0)
			case ok && (!got.Equal(at(float64(test.want))) || reason == ""):
				t.Errorf("deadline = %s (reason %q), want %ds", got.Sub(at(0)), reason, test.want)
			}
		})
	}
}

func TestDeadlinesOnASilentServer(t *testing.T) {
	g := GracePeriods{Node: 5 * time.Second, Disconnect: 30 * time.Second}
	for gossip, want := range map[api.MemberStatus]float64{
		api.MemberFailed: 10, api.MemberAlive: 30, api.MemberLeft: 30,
	} {
		if got, _, _ := g.deadline(sessions.Contact{Since: at(0)}, gossip, true); !got.Equal(at(want)) {
			t.Errorf("%s in gossip: deadline = %s, want %vs", gossip, got.Sub(at(0)), want)
		}
	}
}

func TestPausedLeaderListensBeforeItJudges(t *testing.T) {
	var judged []time.Time
	pass := awaitAfterPause(func(now time.Time) (loop.Wakeup, error) {
		judged = append(judged, now)
		return loop.Wakeup{At: now.Add(10 * time.Second)}, nil
	})
	for _, now := range []float64{0, 11, 60, 200} {
		if wake, err := pass(at(now)); err != nil || !wake.At.Equal(at(now+10)) {
			t.Errorf("at %v s: got %v, %v", now, wake.At, err)
		}
	}
	if want := []time.Time{at(0), at(11), at(200)}; !slices.Equal(judged, want) {
		t.Errorf("judged at %v, want %v", judged, want)
	}
}

func TestMassFailureDelay(t *testing.T) {
	type look struct {
		at            int
		up, due, soon int
		want          int // end of the delay in seconds; negative means no delay
		fall          int // number of nodes that are then declared down
	}
	tests := []struct {
		name  string
		looks []look
	}{
		{"one of ten", []look{{0, 10, 1, 1, -1, 1}}},
		{"exactly half", []look{{0, 10, 5, 5, -1, 5}}},
		{"cluster too small", []look{{0, 3, 2, 2, -1, 2}}},
		{"three of four are delayed by two minutes",
			[]look{{0, 4, 3, 3, 120, 0}, {60, 4, 3, 3, 120, 0}, {120, 4, 3, 3, -1, 3}}},
		{"the rest will be due within the window", []look{{0, 10, 1, 6, 120, 0}}},
		{"nodes reconnect in time", []look{{0, 10, 6, 6, 120, 0}, {30, 10, 0, 0, -1, 0}}},
		{"the last node gets time to follow",
			[]look{{0, 10, 6, 6, 120, 0}, {30, 10, 2, 2, 60, 0}, {45, 10, 1, 1, 60, 0}, {60, 10, 1, 1, -1, 1}}},
		{"sequential failures within the window",
			[]look{{0, 8, 2, 2, -1, 2}, {10, 6, 2, 2, -1, 2}, {20, 4, 2, 2, 140, 0}}},
		{"sequential failures far apart", []look{{0, 8, 2, 2, -1, 2}, {40, 6, 2, 2, -1, 2}, {80, 4, 2, 2, -1, 2}}},
		{"disconnected but not yet due", []look{{0, 10, 0, 8, -1, 0}}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var h massFailureDetector
			for i, l := range test.looks {
				wait := h.check(at(float64(l.at)), l.up, l.due, l.soon)
				if wait.IsZero() != (l.want < 0) || (!wait.IsZero() && !wait.Equal(at(float64(l.want)))) {
					t.Fatalf("check %d: delayed until %v, want %ds", i, wait, l.want)
				}
				if l.fall > 0 {
					h.recordDown(at(float64(l.at)), l.fall)
				}
			}
		})
	}
}

func at(seconds float64) time.Time { return time.UnixMilli(int64(1000 * (1e6 + seconds))) }
