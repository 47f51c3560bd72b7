package scheduler

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"cube/api"
)

func TestChooseOne(t *testing.T) {
	well, ill, leaves := contender{healthy: true, started: 5}, contender{started: 5},
		contender{healthy: true, draining: true, started: 5}
	later := contender{healthy: true, started: 7}
	for _, c := range []struct {
		name      string
		reconcile string
		original  contender
		other     contender
		late      bool
		want      choice
	}{
		{"both are well", api.ReconcileOriginal, well, well, false, keepOriginal},
		{"both are well", api.ReconcileReplacement, well, well, false, keepReplacement},
		{"started together", api.ReconcileLongest, well, well, false, keepOriginal},
		{"the original runs longer", api.ReconcileLongest, well, later, false, keepOriginal},
		{"it was started again", api.ReconcileLongest, later, well, false, keepReplacement},
		{"a policy of before there was one", "", well, well, false, keepOriginal},
		{"the original is ill", api.ReconcileOriginal, ill, well, false, keepReplacement},
		{"the replacement is not up yet", api.ReconcileReplacement, well, ill, false, keepOriginal},
		{"the node of the original is drained", api.ReconcileOriginal, leaves, well, false, keepReplacement},
		{"the node of the replacement is drained", api.ReconcileReplacement, well, leaves, false, keepOriginal},
		{"both nodes are", api.ReconcileReplacement, leaves, leaves, false, keepReplacement},
		{"well and leaving is better than ill", api.ReconcileReplacement, leaves, ill, false, keepOriginal},
		{"neither is well", api.ReconcileOriginal, ill, ill, false, keepBoth},
		{"neither is, for too long", api.ReconcileOriginal, ill, ill, true, keepOriginal},
		{"neither has started, for too long", api.ReconcileLongest, contender{}, contender{}, true, keepOriginal},
		{"only one has", api.ReconcileLongest, contender{}, ill, true, keepReplacement},
	} {
		if got := chooseOne(c.reconcile, c.original, c.other, c.late); got != c.want {
			t.Errorf("%s, %s: %v, want %v", c.name, c.reconcile, got, c.want)
		}
	}
}

// TestUnhealthyNeverWins checks all combinations of two instances. An unhealthy instance must never win over a healthy
// one. Both may only stay if neither is healthy and there is time left.
func TestUnhealthyNeverWins(t *testing.T) {
	one := func(t *rapid.T, name string) contender {
		return contender{rapid.Bool().Draw(t, name+" is well"), rapid.Bool().Draw(t, name+" leaves"),
			int64(rapid.IntRange(0, 3).Draw(t, name+" started"))}
	}
	rapid.Check(t, func(t *rapid.T) {
		a, b := one(t, "original"), one(t, "replacement")
		policy, late := rapid.SampledFrom(api.ReconcileModes()).Draw(t, "reconcile"), rapid.Bool().Draw(t, "late")
		v := chooseOne(policy, a, b, late)
		switch {
		case (v == keepBoth) != (!a.healthy && !b.healthy && !late):
			t.Fatalf("%+v and %+v, %s, late %v: %v", a, b, policy, late, v)
		case v == keepOriginal && b.healthy && !a.healthy, v == keepReplacement && a.healthy && !b.healthy:
			t.Fatalf("%+v and %+v, %s: the unhealthy one wins", a, b, policy)
		}
	})
}

func TestPlacedForDisconnection(t *testing.T) {
	at := func(s int) time.Time { return time.Unix(int64(s), 0) }
	for _, c := range []struct {
		disconnection *api.Disconnection
		placed        int
		want          bool
	}{
		{nil, 5, false},
		{&api.Disconnection{Since: at(5)}, 4, false},
		{&api.Disconnection{Since: at(5)}, 5, true},
		{&api.Disconnection{Since: at(5), Until: at(9)}, 9, true},
		{&api.Disconnection{Since: at(5), Until: at(9)}, 10, false},
	} {
		if got := placedForDisconnection(c.disconnection, at(c.placed).UnixNano()); got != c.want {
			t.Errorf("%+v, placed at %d: %v", c.disconnection, c.placed, got)
		}
	}
}
