package session

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cube/internal/test/memnet"
)

// pings returns how many pings s has sent.
func (s *Session) pings() int {
	s.keepalive.mu.Lock()
	defer s.keepalive.mu.Unlock()
	return s.keepalive.pings
}

// TestOwnPauseEndsNoSession checks that a process first reads what has arrived while it was paused.
func TestOwnPauseEndsNoSession(t *testing.T) {
	const s = time.Second
	p := keepalive{isServer: true, interval: 5 * s}
	for _, c := range []struct {
		what             string
		now, heard, sent time.Duration
		action           keepaliveAction
		next             time.Duration
	}{
		{"in good time", 4 * s, 2 * s, s, actionWait, 6 * s},
		{"nothing was sent", 7 * s, 6 * s, 2 * s, actionPing, 10 * s},
		{"it waits", 8 * s, 6 * s, 7 * s, actionWait, 10 * s},
		{"it wakes up late", 89 * s, 6 * s, 7 * s, actionWait, 89*s + gracePeriod},
		{"it has read the answer", 90 * s, 89 * s, 89 * s, actionWait, 94 * s},
		{"nothing was heard", 94 * s, 89 * s, 93 * s, actionPing, 97 * s},
		{"it has waited", 97 * s, 89 * s, 94 * s, actionWait, 97*s + gracePeriod},
		{"it has looked again", 98 * s, 89 * s, 94 * s, actionClose, 0},
	} {
		if action, next := p.check(c.now, c.heard, c.sent, false); action != c.action || next != c.next {
			t.Fatalf("%s: %d at %s, want %d at %s", c.what, action, next, c.action, c.next)
		}
	}
}

// TestProbeDuringPing checks that no second ping is sent while one is waiting for a response.
func TestProbeDuringPing(t *testing.T) {
	p := keepalive{isServer: true, interval: minPingInterval, unanswered: 1, pingSentAt: 5 * time.Second}
	if _, ok := p.probe(6*time.Second, 4*time.Second); ok {
		t.Error("sent a second ping")
	}
	if at, ok := p.probe(6*time.Second, 5*time.Second); !ok || at != 9*time.Second {
		t.Errorf("%s, %t after the response", at, ok)
	}
}

func TestSlowPeerKeepsItsSession(t *testing.T) {
	for name, c := range map[string]struct {
		then   func(*memnet.Network, *atomic.Bool)
		within time.Duration
	}{
		"it hangs for good":     {func(*memnet.Network, *atomic.Bool) {}, 30 * time.Second},
		"its machine dies":      {func(n *memnet.Network, _ *atomic.Bool) { n.Cut(nodeIP, serverIP) }, 4 * time.Second},
		"there is a better one": {func(_ *memnet.Network, giveUp *atomic.Bool) { giveUp.Store(true) }, 4 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Bubble(t, func(t *testing.T) {
				w := newWire(t)
				var giveUp atomic.Bool
				dialled, taken := w.calls(t, Handler{GiveUp: giveUp.Load}, Handler{})
				for range 3 {
					time.Sleep(5 * time.Second)
					w.net.Stall(serverIP, 30*time.Second)
					time.Sleep(30 * time.Second)
				}
				time.Sleep(5 * time.Second)
				w.net.Stall(serverIP, time.Minute)
				time.Sleep(10 * time.Second)
				if err := errors.Join(dialled.Err(), taken.Err()); err != nil {
					t.Fatal(err)
				}
				c.then(w.net, &giveUp)
				time.Sleep(c.within)
				if dialled.Err() == nil {
					t.Error("the session is still open")
				}
			})
		})
	}
}

// TestIdleSessions checks that idle sessions send few pings, and that Probe still detects a dead peer within three
// seconds.
func TestIdleSessions(t *testing.T) {
	for name, doubts := range map[string]bool{"without a reason to doubt": false, "with one": true} {
		t.Run(name, func(t *testing.T) {
			memnet.Bubble(t, func(t *testing.T) {
				w := newWire(t)
				dialled, taken := w.calls(t, Handler{},
					Handler{PingInterval: func() time.Duration { return 10 * time.Second }})
				time.Sleep(time.Hour + time.Second)
				if got := taken.pings(); got < 359 || got > 361 {
					t.Errorf("%d pings in an hour", got)
				}
				if err := dialled.Err(); err != nil {
					t.Fatal(err)
				}
				w.net.Partition([]string{nodeIP})
				cut := time.Now()
				if doubts {
					taken.Probe()
					taken.Probe()
					dialled.Probe()
				}
				for _, s := range []*Session{taken, dialled} {
					<-s.Done()
					took := time.Since(cut)
					if limit := pingTimeout + gracePeriod; (doubts && took > limit) ||
						(!doubts && (took < pingTimeout || took > limit+10*time.Second)) {
						t.Errorf("it took %s", took)
					}
					if err := s.Err(); !strings.Contains(err.Error(), "no response") {
						t.Error(err)
					}
				}
			})
		})
	}
}

// TestNoPingsWithTraffic checks that busy sessions need no pings.
func TestNoPingsWithTraffic(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		dialled, taken := newWire(t).calls(t, Handler{},
			Handler{Call: func(context.Context, string, []byte) ([]byte, error) { return nil, nil }})
		for range 1000 {
			time.Sleep(900 * time.Millisecond)
			if _, err := dialled.Call(t.Context(), "x", nil); err != nil {
				t.Fatal(err)
			}
		}
		if got := taken.pings(); got != 1 {
			t.Errorf("%d pings", got)
		}
		dialled.Probe()
		taken.Probe()
		time.Sleep(time.Minute)
		if dialled.Err() != nil || taken.Err() != nil {
			t.Errorf("%v, %v", dialled.Err(), taken.Err())
		}
	})
}
