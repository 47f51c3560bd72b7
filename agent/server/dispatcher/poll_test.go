package dispatcher

import (
	"testing"

	"cube/agent/server/loop/looptest"
	"cube/agent/server/sessions"
	"cube/api"
	"cube/internal/lib/rpc"
)

func TestLargeAnswersArePaged(t *testing.T) {
	snapshot := looptest.New(t).Machine.Snapshot() // One entry has changed all four allocations.
	for _, sameServer := range []bool{true, false} {
		s := New(nil, nil, sessions.NewRegistry(), nil)
		s.specs.encode = func(*api.Job) ([]byte, error) { return make([]byte, maxAnswerBytes), nil }
		r, seen := &rpc.PollRequest{Node: "n1"}, map[api.ID]bool{}
		for page := range 4 {
			cursor := s.cursors.Take(r)
			if !cursor.HasChanges(snapshot, r) {
				t.Fatalf("the poll for page %d would block", page)
			}
			a, err := s.withAssignments(snapshot, r, cursor, &rpc.PollAnswer{Index: snapshot.Index()})
			if err != nil || len(a.Assignments) != 1 || len(a.Specs) != 1 {
				t.Fatalf("page %d doesn't have one assignment with its job (error: %v)", page, err)
			}
			if sameServer {
				s.cursors.Put(r, cursor)
			}
			seen[a.Assignments[0].ID] = true
			r.Index, r.Next = a.Index, a.Next
		}
		if len(seen) != 4 || r.Next != 0 || s.cursors.Take(r).HasChanges(snapshot, r) {
			t.Errorf("got %v, and ended at %+v", seen, r)
		}
	}
}
