package restic

import (
	"context"
	"net/http"
	"testing"
)

func TestRelayNeedsItsTokenAndGivesUp(t *testing.T) {
	ctx, abort := context.WithCancelCause(t.Context())
	defer abort(nil)
	r, err := startRelay(ctx, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "the store is full", http.StatusInsufficientStorage)
	}), abort)
	if err != nil {
		t.Fatal(err)
	}
	defer r.close()
	stranger := newRelay(nil, r.address, abort)
	if _, err := stranger.request(ctx, "GET", "config", nil); err == nil || r.failure() != nil {
		t.Errorf("a stranger has reached the repository: %v", err)
	}
	for range maxAttempts {
		_, _ = r.request(ctx, "POST", "data/1", nil)
	}
	if err := context.Cause(ctx); err == nil || err.Error() != "the store is full" {
		t.Errorf("the operation has ended with %v", err)
	}
}
