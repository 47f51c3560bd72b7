package dispatcher

import (
	"testing"

	"cube/agent/server/core/loop/looptest"
	"cube/agent/server/core/sessions"
	"cube/api"
	"cube/internal/protocol/rpc"
)

func TestLargeAnswersArePaged(t *testing.T) {
	snapshot := looptest.New(t).Machine.Snapshot() // One entry has changed all four allocations.
	s := New(nil, nil, sessions.NewRegistry(), nil)
	s.specs.encode = func(*api.Job) ([]byte, error) { return make([]byte, maxAnswerBytes), nil }
	r, seen := &rpc.PollRequest{Node: "n1"}, map[api.ID]bool{}
	for page := range 4 {
		if !hasAssignments(snapshot, r) {
			t.Fatalf("the poll for page %d would block", page)
		}
		a, err := s.withAssignments(snapshot, r, &rpc.PollAnswer{Index: snapshot.Index()})
		if err != nil || len(a.Assignments) != 1 || len(a.Specs) != 1 {
			t.Fatalf("page %d doesn't have one assignment with its job (error: %v)", page, err)
		}
		seen[a.Assignments[0].ID] = true
		r.Index, r.Next = a.Index, a.Next
	}
	if len(seen) != 4 || r.Next != 0 || hasAssignments(snapshot, r) {
		t.Errorf("got %v, and ended at %+v", seen, r)
	}
}
