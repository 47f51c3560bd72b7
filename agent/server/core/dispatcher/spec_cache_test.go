package dispatcher

import (
	"fmt"
	"testing"

	"cube/agent/server/core/loop/looptest"
	"cube/agent/server/core/sessions"
	"cube/api"
	"cube/internal/protocol/rpc"
)

// TestVersionIsEncodedOnce checks that a version is encoded once for all polls.
func TestVersionIsEncodedOnce(t *testing.T) {
	snapshot := looptest.New(t).Machine.Snapshot()
	s := New(nil, nil, sessions.NewRegistry(), nil)
	encoded := 0
	s.specs.encode = func(j *api.Job) ([]byte, error) {
		encoded++
		return rpc.EncodeJob(j)
	}
	for range 3 {
		r := &rpc.PollRequest{Node: "n1"}
		a, err := s.withAssignments(snapshot, r, &rpc.PollAnswer{})
		if err != nil || len(a.Assignments) != 4 || len(a.Specs) != 1 {
			t.Fatalf("got %+v, %v", a, err)
		}
	}
	if encoded != 1 {
		t.Errorf("the version was encoded %d times", encoded)
	}
}

func TestSpecsOfDeletedRunsAreDropped(t *testing.T) {
	snapshot := looptest.New(t).Machine.Snapshot()
	s := New(nil, nil, sessions.NewRegistry(), nil)
	for run := range 10 {
		s.specs.specs[specKey{job: fmt.Sprint("run", run), version: 1}] = rpc.JobSpec{Body: []byte{0}}
		s.specs.bytes++
	}
	a, err := s.withAssignments(snapshot, &rpc.PollRequest{Node: "n1"}, &rpc.PollAnswer{})
	if err != nil {
		t.Fatal(err)
	}
	if len(s.specs.specs) != 1 || s.specs.bytes != len(a.Specs[0].Body) {
		t.Errorf("the cache has %d specs of %d bytes, want only the one in use", len(s.specs.specs), s.specs.bytes)
	}
}
