package sessions

import (
	"net/http"
	"testing"
)

// callingLink checks that it could call the registry back.
type callingLink struct {
	t *testing.T
	r *Registry
}

func (l callingLink) Transport() http.RoundTripper { l.Probe(); return nil }
func (l callingLink) Close() error                 { l.Probe(); return nil }

func (l callingLink) Probe() {
	if !l.r.mu.TryLock() {
		l.t.Fatal("the registry holds its lock while it calls a link")
	}
	l.r.mu.Unlock()
}

func TestLinksAreCalledWithoutTheLock(t *testing.T) {
	r := NewRegistry()
	for range 2 {
		r.Add("n1", 1, callingLink{t, r})
		r.Transport("n1", 1)
		r.Probe("n1")
	}
}
