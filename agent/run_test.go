package agent

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// diary records events in order.
type diary struct {
	mu    sync.Mutex
	lines []string
}

func (d *diary) note(s string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lines = append(d.lines, s)
}

func (d *diary) until(name string) func(context.Context) error {
	return func(ctx context.Context) error {
		<-ctx.Done()
		d.note(name)
		return ctx.Err()
	}
}

func TestStagesEndInOrder(t *testing.T) {
	var d diary
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := runStages(ctx, stageTimeout, stage{d.until("people")}, nil, stage{d.until("server")},
		stage{d.until("gossip")}); err != nil {
		t.Error(err)
	}
	if want := []string{"people", "server", "gossip"}; !slices.Equal(d.lines, want) {
		t.Errorf("ended %v, want %v", d.lines, want)
	}
}

func TestAFailureEndsTheOthers(t *testing.T) {
	var d diary
	broken := errors.New("broken")
	fails := func(context.Context) error { return broken }
	err := runStages(t.Context(), stageTimeout,
		stage{d.until("people")}, stage{fails, d.until("beside")}, stage{d.until("gossip")})
	if !errors.Is(err, broken) {
		t.Errorf("got %v", err)
	}
	if want := []string{"people", "beside", "gossip"}; !slices.Equal(d.lines, want) {
		t.Errorf("ended %v, want %v", d.lines, want)
	}
}

func TestAStuckStageIsAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d diary
		stuck := stage{func(context.Context) error { return d.until("disk")(t.Context()) }}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		began := time.Now()
		err := runStages(ctx, stageTimeout, stuck, stuck, stage{d.until("gossip")})
		took := time.Since(began)
		if err == nil || took != stageTimeout+laterStageTimeout || !slices.Equal(d.lines, []string{"gossip"}) {
			t.Errorf("ended %v after %s: %v", d.lines, took, err)
		}
	})
}
