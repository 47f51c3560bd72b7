package logmerge

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cube/internal/lib/signal"
)

// answersAfter returns a function that takes a while to open a log.
func answersAfter(d time.Duration) func(context.Context) (io.ReadCloser, error) {
	return func(ctx context.Context) (io.ReadCloser, error) {
		if !signal.Pause(ctx, d) {
			return nil, ctx.Err()
		}
		return io.NopCloser(strings.NewReader("a\n")), nil
	}
}

func TestANodeThatWorksThroughItsStreamsIsOnlyBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var node Patience
		var streams sync.WaitGroup
		for _, seconds := range []time.Duration{4, 8, 12, 20} {
			streams.Go(func() {
				log, err := node.Open(t.Context(), answersAfter(seconds*time.Second))
				if errors.Is(err, ErrSilent) != (seconds == 20) {
					t.Errorf("the stream that opens after %d seconds got %v", seconds, err)
				}
				if err == nil {
					log.Close()
				}
			})
		}
		streams.Wait()
	})
}

func TestAReaderMayPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var opened context.Context
		log, err := new(Patience).Open(t.Context(), func(ctx context.Context) (io.ReadCloser, error) {
			opened = ctx
			return answersAfter(0)(ctx)
		})
		if err != nil {
			t.Fatal(err)
		}
		defer log.Close()
		time.Sleep(time.Hour) // as with 'cube logs | less'
		if opened.Err() != nil {
			t.Error(context.Cause(opened))
		}
	})
}
