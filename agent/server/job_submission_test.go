package server

import (
	"context"
	"errors"
	"testing"

	"cube/api"
)

func TestGateLimit(t *testing.T) {
	g := newGate()
	var out []func()
	ctx, cancel := context.WithCancel(context.Background())
	for range cap(g.working) {
		leave, err := g.enter(ctx)
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, leave)
	}
	for range maxParses - cap(g.working) {
		g.places <- struct{}{} // as if taken by waiting requests
	}
	_, err := g.enter(ctx)
	wantCode(t, err, api.CodeBusy)
	<-g.places
	cancel()
	if _, err := g.enter(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("after a canceled context: %v", err)
	}
	for _, leave := range out {
		leave()
	}
}
