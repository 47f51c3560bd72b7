package backoff

import (
	"math"
	"testing"
	"time"
)

func TestDelay(t *testing.T) {
	for n, want := range map[int]time.Duration{-1: 3, 0: 3, 1: 6, 3: 24, 4: 25, 62: 25, math.MaxInt: 25} {
		if got := Delay(3, 25, n); got != want {
			t.Errorf("after %d doublings: got %d, want %d", n, got, want)
		}
	}
}

func TestNext(t *testing.T) {
	var delay time.Duration
	for n := range 10 {
		delay = Next(3, 25, delay)
		if delay != Delay(3, 25, n) {
			t.Errorf("attempt %d: got %d, want %d", n, delay, Delay(3, 25, n))
		}
	}
}
