package memfile

import (
	"crypto/rand"
	"errors"
	"testing"
)

func TestFilesAreLimited(t *testing.T) {
	node := rand.Text()
	s := New(node)
	write := func(owner Owner, part string, mib int) error {
		t.Cleanup(func() { s.Remove(owner.Allocation) })
		d, err := s.Open(owner, part, Mounted)
		if err != nil {
			t.Fatal(err)
		}
		return d.Write("/secrets/file", make([]byte, mib<<20), 0o600)
	}
	small := Owner{1, 6}
	if err := errors.Join(write(small, "a", 2), write(small, "a", 2)); err != nil {
		t.Fatal(err)
	}
	s = New(node) // The agent restarts.
	if err := write(small, "b", 1); !errors.Is(err, ErrTooLarge) {
		t.Errorf("more than half of the task's memory: %v", err)
	}
	s.free = func(string) (int64, error) { return 6 << 20, nil }
	if err := write(Owner{2, 128}, "", 3); err == nil || errors.Is(err, ErrTooLarge) {
		t.Errorf("more than half of the node's space: %v", err)
	}
	if err := write(Owner{3, 128}, "", 1); err != nil {
		t.Errorf("less than half: %v", err)
	}
}
