package session

import (
	"encoding/binary"
	"errors"
	"sync"
	"time"
)

const (
	// pingTimeout is how long to wait for any data after a ping before closing the session.
	pingTimeout = 3 * time.Second
	// minPingInterval and maxPingInterval are the bounds for Handler.PingInterval.
	minPingInterval = time.Second
	maxPingInterval = 15 * time.Second
	// gracePeriod is how much longer to wait after pingTimeout expires. If this process was suspended, the peer's
	// response may be sitting unread in the socket buffer. The extra time gives the read loop a chance to see it.
	gracePeriod = 250 * time.Millisecond
	// writeTimeout is the deadline for each write. It is much longer than pingTimeout, because writes can be slow even
	// though the peer is alive.
	writeTimeout    = 10 * time.Second
	maxPendingPongs = 8
)

// keepalive decides when to send pings and when to consider the peer dead. All times are relative to the start of the
// session. The accepting side pings an idle session at a regular interval, which it includes in each ping. The dialing
// side times out if it receives nothing for that interval plus pingTimeout. Either side can send extra pings (see
// Probe).
type keepalive struct {
	mu         sync.Mutex
	isServer   bool // true on the accepting side
	interval   time.Duration
	waiting    bool          // true while a ping is outstanding
	pingSentAt time.Duration // when the latest ping was sent
	inGrace    bool          // true during the grace period
	pings      int           // number of pings sent
}

// keepaliveAction is the result of keepalive.check.
type keepaliveAction int

const (
	actionWait  keepaliveAction = iota // nothing to do until the returned time
	actionPing                         // send a ping, then check again at the returned time
	actionClose                        // end the session
)

// check returns the action to take now and the time of the next check.
func (p *keepalive) check(now, lastRead, lastWrite time.Duration) (keepaliveAction, time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.waiting && lastRead >= p.pingSentAt {
		p.waiting, p.inGrace = false, false
	}
	end := lastRead + p.interval + pingTimeout
	switch {
	case p.waiting:
		end = p.pingSentAt + pingTimeout
	case p.isServer:
		due := min(lastRead, lastWrite) + p.interval
		if now < due {
			return actionWait, due
		}
		p.waiting = true
		p.inGrace = false
		p.pingSentAt = now
		return actionPing, now + pingTimeout
	}
	switch {
	case now < end:
		p.inGrace = false
		return actionWait, end
	case !p.inGrace:
		p.inGrace = true
		return actionWait, now + gracePeriod
	}
	return actionClose, 0
}

// probe records an extra ping and returns the time of the next check. It returns false if a ping is already
// outstanding.
func (p *keepalive) probe(now, lastRead time.Duration) (time.Duration, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.waiting && lastRead < p.pingSentAt {
		return 0, false
	}
	p.waiting = true
	p.inGrace = false
	p.pingSentAt = now
	return now + pingTimeout, true
}

// setInterval clamps the ping interval to the allowed range, stores it and returns it.
func (p *keepalive) setInterval(d time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.interval = min(max(d, minPingInterval), maxPingInterval)
	return p.interval
}

// ping returns a ping frame.
func (p *keepalive) ping() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pings++
	if !p.isServer {
		return frame(framePing, 0)
	}
	return frame(framePing, 0, binary.BigEndian.AppendUint32(nil, uint32(p.interval/time.Millisecond)))
}

// errPingTimeout means that the peer didn't respond in time.
var errPingTimeout = errors.New("ping timed out")

// startKeepalive starts the keepalive timer. The accepting side pings immediately to announce its ping interval.
func (s *Session) startKeepalive(interval func() time.Duration) {
	first := interval() // The callback may take a lock whose holder calls the session.
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reason != nil {
		return
	}
	if !s.keepalive.isServer {
		s.timer = time.AfterFunc(maxPingInterval+pingTimeout, func() { s.checkKeepalive(nil) })
		return
	}
	s.timer = time.AfterFunc(s.keepalive.setInterval(first), func() { s.checkKeepalive(interval) })
	// The error can be ignored, because a failed write closes the session.
	s.calls.Go(func() { _ = s.write(s.keepalive.ping()) })
}

// checkKeepalive runs when the timer fires.
func (s *Session) checkKeepalive(interval func() time.Duration) {
	action, next := s.keepalive.check(s.now(), time.Duration(s.lastRead.Load()), time.Duration(s.lastWrite.Load()))
	if action == actionClose {
		s.end(errPingTimeout)
		return
	}
	s.scheduleCheck(next)
	if action == actionPing {
		s.keepalive.setInterval(interval())
		_ = s.write(s.keepalive.ping())
	}
}

func (s *Session) scheduleCheck(at time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.timer != nil && s.reason == nil {
		s.timer.Reset(max(0, at-s.now()))
	}
}

// Probe sends a ping and closes the session if there is no response within three seconds. Call it when you suspect that
// the peer is dead. Probing on demand detects failures quickly without the need for frequent regular pings.
func (s *Session) Probe() {
	if at, ok := s.keepalive.probe(s.now(), time.Duration(s.lastRead.Load())); ok && !s.ended() {
		s.scheduleCheck(at)
		_ = s.write(s.keepalive.ping())
	}
}

// pong answers a ping in the background. If the peer sends a flood of pings, some of them go unanswered.
func (s *Session) pong() {
	if s.pongs.Load() >= maxPendingPongs {
		return
	}
	s.pongs.Add(1)
	s.calls.Go(func() {
		defer s.pongs.Add(-1)
		_ = s.write(frame(framePong, 0))
	})
}
