package sessions

import (
	"slices"
	"testing"

	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/rpc"
)

func TestAbsentFollowsEveryChange(t *testing.T) {
	m, d := fsm.New(), NewDirectory("a", at(0))
	apply := func(b fsm.Body) {
		t.Helper()
		if r := m.Apply(m.Snapshot().Index()+1, &fsm.Command{Body: b}); r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	report := func(second int, server string, up []rpc.NodeSession) {
		d.Report(&rpc.SessionReport{Server: server, Full: true, Up: up}, at(second))
	}
	expect := func(second int, after string, want ...string) {
		t.Helper()
		if got := d.Absent(m.Snapshot(), at(second)); !slices.Equal(got, want) {
			t.Errorf("after %s, %v are absent, want %v", after, got, want)
		}
	}
	expect(0, "the election")
	apply(&fsm.RegisterNode{Node: &api.Node{ID: "n1"}})
	apply(&fsm.RegisterNode{Node: &api.Node{ID: "n2"}})
	expect(0, "two registrations", "n1", "n2")
	report(1, "a", session("n1"))
	report(5, "b", session("n2"))
	expect(5, "both sessions")
	expect(11, "one server's silence", "n1")
	report(15, "a", session("n1"))
	expect(15, "its return, and the other's silence", "n2")
	report(16, "a", nil)
	expect(16, "the end of a session", "n1", "n2")
	apply(&fsm.NodesDown{Nodes: []string{"n1"}})
	expect(16, "a node is marked as down", "n2")
}
