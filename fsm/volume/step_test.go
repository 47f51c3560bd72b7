package volume

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
)

func on(node string) Node { return Node{node, node} }

func seen(node, id string, replaces ...string) Seen {
	return Seen{Node: on(node), Record: api.CopyRecord{ID: id, Replaces: replaces}}
}

func trusted(e Seen) Seen {
	e.Trusted, e.Restored = true, []string{"a"}
	return e
}

func describe(v api.Volume) string {
	var copies []string
	for _, c := range v.Copies {
		copies = append(copies, fmt.Sprintf("%s@%s %s", c.ID, c.NodeID, c.State))
	}
	return strings.Join(copies, ", ")
}

func TestStep(t *testing.T) {
	emptied := Seen{Node: on("n1"), Record: api.CopyRecord{ID: "a", Emptied: true}}
	fill, switched := Filling{on("n2")}, Switched{on("n2"), "b"}
	for name, c := range map[string]struct {
		events []Event // after a has become current on n1
		want   string
	}{
		"a disk is unmounted": {[]Event{Unseen{"n1"}}, "a@n1 missing"},
		"and mounted again":   {[]Event{Unseen{"n1"}, seen("n1", "a")}, "a@n1 current"},
		"another directory":   {[]Event{seen("n1", "x")}, "x@n1 conflicting, a@n1 missing"},
		"a clone":             {[]Event{seen("n2", "a")}, "a@n1 current, a@n2 conflicting"},
		"a move copies":       {[]Event{fill, seen("n2", "b")}, "a@n1 current, b@n2 incoming"},
		"a move fails":        {[]Event{fill, seen("n2", "b"), Abandoned{"n2"}}, "a@n1 current"},
		"a machine returns":   {[]Event{fill, switched, seen("n1", "a")}, "a@n1 replaced, b@n2 current"},
		"after its removal": {[]Event{fill, switched, seen("n2", "b", "a"), Unseen{"n1"}, seen("n3", "a")},
			"b@n2 current, a@n3 replaced"},
		"a restore in place": {[]Event{Filling{on("n1")}, Switched{on("n1"), "a"}, seen("n1", "b", "a"),
			Trashed{on("n1"), []string{"t"}}}, "b@n1 current, t@n1 trashed"},
		"a node claims it": {[]Event{seen("n2", "b", "a")}, "a@n1 current, b@n2 conflicting"},
		"missed switches": {[]Event{trusted(seen("n3", "c", "b")), trusted(seen("n2", "b", "a"))},
			"a@n1 replaced, b@n2 replaced, c@n3 current"},
		"a release":        {[]Event{Released{}, seen("n1", "a")}, "a@n1 replaced"},
		"and no promotion": {[]Event{seen("n2", "x"), Released{}, seen("n2", "x")}, "a@n1 replaced, x@n2 conflicting"},
		"starting over":    {[]Event{emptied, Released{Stay: true}, emptied, seen("n1", "b")}, "b@n1 current"},
	} {
		v := Step(Step(api.Volume{}, Placed{on("n1")}), seen("n1", "a"))
		for _, e := range c.events {
			old, text := v, describe(v)
			v = Step(v, e)
			if describe(old) != text {
				t.Errorf("%s: %T has modified its input", name, e)
			}
		}
		if got := describe(v); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestOrderOfReportsDecidesNothing(t *testing.T) {
	found := func(first, second Seen) *api.Volume { return new(Step(Step(api.Volume{Found: true}, first), second)) }
	older, newer := seen("n1", "a"), seen("n2", "b", "a")
	for _, v := range []*api.Volume{found(older, newer), found(newer, older)} {
		if got := describe(*v); got != "a@n1 replaced, b@n2 current" {
			t.Errorf("got %s", got)
		}
	}
	if v := found(older, seen("n2", "x")); v.ContestedCopy() == nil {
		t.Errorf("one of two unrelated copies was chosen: %s", describe(*v))
	}
}

func TestBranchThatWasChosenLastIsCurrent(t *testing.T) {
	earlier := trusted(seen("n3", "b", "a"))
	earlier.Record.Chosen = time.Unix(1, 0)
	for _, node := range []string{"n1", "n2"} {
		later := trusted(seen(node, "c", "a"))
		later.Record.Chosen = time.Unix(2, 0)
		for _, reports := range [][]Seen{{earlier, later}, {later, earlier}} {
			v := Step(Step(api.Volume{}, Placed{on("n1")}), seen("n1", "a"))
			got := describe(Step(Step(v, reports[0]), reports[1]))
			if want := "c@" + node + " current, b@n3 conflicting"; !strings.HasSuffix(got, want) {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	}
}

func TestBranchFromBeforeTheSnapshotStaysConflicting(t *testing.T) {
	v := Step(Step(api.Volume{}, Placed{on("n1")}), seen("n1", "a", "first"))
	other := trusted(seen("n2", "b", "first"))
	other.Record.Chosen = time.Unix(1, 0)
	if got := describe(Step(v, other)); got != "a@n1 current, b@n2 conflicting" {
		t.Errorf("got %s", got)
	}
}
