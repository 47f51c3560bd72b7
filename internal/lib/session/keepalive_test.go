package session

import (
	"context"
	"strings"
	"testing"
	"time"

	"cube/internal/memnet"
)

// pings returns how many pings s has sent.
func (s *Session) pings() int {
	s.keepalive.mu.Lock()
	defer s.keepalive.mu.Unlock()
	return s.keepalive.pings
}

func TestKeepalive(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		p                *keepalive
		now, heard, sent time.Duration
		verdict          keepaliveAction
		next             time.Duration
	}{
		"the accepting side, in good time": {&keepalive{isServer: true, interval: 5 * s}, 4 * s, 2 * s, s, actionWait,
			6 * s},
		"nothing was heard": {&keepalive{isServer: true, interval: 5 * s}, 7 * s, 2 * s, 6 * s, actionPing,
			10 * s},
		"nothing was sent": {&keepalive{isServer: true, interval: 5 * s}, 7 * s, 6 * s, 2 * s, actionPing,
			10 * s},
		"it waits": {&keepalive{isServer: true, interval: 5 * s, waiting: true, pingSentAt: 7 * s},
			8 * s, 6 * s, 7 * s, actionWait, 10 * s},
		"it has waited": {&keepalive{isServer: true, interval: 5 * s, waiting: true, pingSentAt: 7 * s},
			10 * s, 6 * s, 7 * s, actionWait, 10*s + gracePeriod},
		"it has waited and late": {&keepalive{isServer: true, interval: 5 * s, waiting: true, inGrace: true,
			pingSentAt: 7 * s}, 11 * s, 6 * s, 7 * s, actionClose, 0},
		"an answer that came while it slept": {&keepalive{isServer: true, interval: 5 * s, waiting: true, inGrace: true,
			pingSentAt: 7 * s}, 90 * s, 89 * s, 89 * s, actionWait, 94 * s},
		"the dialling side listens": {&keepalive{interval: 5 * s}, 9 * s, 2 * s, 0, actionWait, 10 * s},
		"the dialling side, for too long": {&keepalive{interval: 5 * s}, 10 * s, 2 * s, 9 * s, actionWait,
			10*s + gracePeriod},
		"the dialling side, for too long, looks": {&keepalive{interval: 5 * s, inGrace: true}, 11 * s, 2 * s, 9 * s,
			actionClose,
			0},
		"the dialling side asked": {&keepalive{interval: 5 * s, waiting: true, pingSentAt: 3 * s}, 6 * s, 2 * s,
			3 * s, actionWait, 6*s + gracePeriod},
	} {
		verdict, next := c.p.check(c.now, c.heard, c.sent)
		if verdict != c.verdict || next != c.next {
			t.Errorf("%s: %d at %s, want %d at %s", name, verdict, next, c.verdict, c.next)
		}
	}
}

// TestProbeDuringPing checks that no second ping is sent while one is waiting for a response.
func TestProbeDuringPing(t *testing.T) {
	p := keepalive{isServer: true, interval: minPingInterval, waiting: true, pingSentAt: 5 * time.Second}
	if _, ok := p.probe(6*time.Second, 4*time.Second); ok {
		t.Error("sent a second ping")
	}
	if at, ok := p.probe(6*time.Second, 5*time.Second); !ok || at != 9*time.Second {
		t.Errorf("%s, %t after the response", at, ok)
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
					if limit := pingTimeout + gracePeriod; doubts && took > limit ||
						!doubts && (took < pingTimeout || took > limit+10*time.Second) {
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
