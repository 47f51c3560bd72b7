package stall

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyTimeWithoutProgressCounts(t *testing.T) {
	read := func(ctx context.Context) { io.ReadAll(Reader(ctx, strings.NewReader("12345"))) }
	for name, c := range map[string]struct {
		minimum  int64
		step     func(context.Context)
		survives bool
	}{
		"steps":     {0, Progress, true},
		"bytes":     {10, read, true},
		"a trickle": {100, read, false},
		"side work": {0, func(ctx context.Context) { read(WithoutProgress(ctx)) }, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			stalled := errors.New("stalled")
			whole, cancel := WithMinimum(t.Context(), c.minimum, time.Minute, stalled)
			defer cancel()
			part, cancel := WithTimeout(whole, time.Hour, nil)
			defer cancel()
			for range 100 {
				time.Sleep(25 * time.Second)
				c.step(part)
			}
			if err := part.Err(); (err == nil) != c.survives {
				t.Errorf("%s: got %v", name, err)
			}
			time.Sleep(time.Minute + time.Second)
			if err := context.Cause(part); err != stalled {
				t.Errorf("%s: got %v after the work has stopped", name, err)
			}
		})
	}
}
