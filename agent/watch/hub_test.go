package watch

import (
	"crypto/rand"
	"net/http"
	"net/url"
	"testing"

	"cube/api"
)

func TestWatchedBodiesFitTheMachine(t *testing.T) {
	const size = 100 << 10
	h := New(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		incompressible := make([]byte, size)
		rand.Read(incompressible)
		w.Header().Set("Content-Type", contentTypeJSON)
		w.Write(incompressible)
	}), nil)
	h.memory = 10 * size * memoryPerBodyByte
	reads := func(who string) bool {
		f := &feed{hub: h, caller: api.Caller{Subject: who}, target: &url.URL{Path: "/v1/jobs"}}
		r, _ := f.read(t.Context(), 0, false)
		return r.body != nil
	}
	for range 20 {
		reads("eve")
	}
	if n := h.bodyBytes.Total(); n < 9*size || n > 10*size {
		t.Errorf("the hub holds %d bytes, want almost %d", n, 10*size)
	}
	if !reads("ada") {
		t.Error("another caller can't watch anything")
	}
}

func TestSubscriptionsFitTheMachine(t *testing.T) {
	h := New(nil, nil)
	h.memory = 1 << 30
	for range 1000 {
		h.admitSubscription(api.Caller{Subject: "eve"})
	}
	if n := h.subscriptions.Total(); n != 512 {
		t.Errorf("one caller has %d subscriptions, want 512", n)
	}
	if err := h.admitSubscription(api.Caller{Subject: "ada"}); err != nil {
		t.Errorf("another caller got %v", err)
	}
}
