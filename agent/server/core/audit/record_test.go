package audit

import (
	"context"
	"testing"
	"time"

	"cube/agent/server/core/replica"
	"cube/api"
)

func TestRecordAccessGivesUpOnStalledDisk(t *testing.T) {
	s := New(replica.New(replica.Self{}, nil, nil), nil, t.TempDir(), true, nil)
	s.files.mu.Lock() // A write that is stuck holds this lock.
	defer s.files.mu.Unlock()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- s.RecordAccess(ctx, api.AuditEntry{}) }()
	select {
	case err := <-done:
		if api.CodeOf(err) != api.CodeUnavailable {
			t.Errorf("got %v", err)
		}
	case <-time.After(30 * time.Second):
		t.Error("RecordAccess ignored its deadline")
	}
}
