package scheduling

import (
	"context"
	"errors"
	"testing"

	"cube/api"
)

func TestParseLimit(t *testing.T) {
	g := newLimiter()
	var out []func()
	ctx, cancel := context.WithCancel(context.Background())
	for range cap(g.running) {
		release, err := g.acquire(ctx)
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, release)
	}
	for range maxParses - cap(g.running) {
		g.admitted <- struct{}{} // as if taken by waiting requests
	}
	_, err := g.acquire(ctx)
	if api.CodeOf(err) != api.CodeBusy {
		t.Errorf("got %v, want %s", err, api.CodeBusy)
	}
	<-g.admitted
	cancel()
	if _, err := g.acquire(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("after a canceled context: %v", err)
	}
	for _, release := range out {
		release()
	}
}
