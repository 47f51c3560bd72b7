package session

import (
	"encoding/binary"
	"errors"
	"net"
	"sync"
	"time"
)

const (
	// pingTimeout is how long to wait for any data after a ping. The session then ends, unless the peer's kernel has
	// acknowledged the ping. That shows that the machine is up, and that its agent is only slow.
	pingTimeout = 3 * time.Second
	// maxUnanswered is how many timeouts in a row a slow agent may cause, which takes about half a minute. Timeouts are
	// counted instead of measuring time, so that a pause of this process doesn't count.
	maxUnanswered = 10
	// pingAgainAfter is the number of timeouts after which a slow agent gets another ping. More pings would add to its
	// load.
	pingAgainAfter = 4
	// overdue is how long the dialing side waits for a late ping before it sends one itself.
	overdue = time.Second
	// minPingInterval and maxPingInterval are the bounds for Handler.PingInterval.
	minPingInterval = time.Second
	maxPingInterval = 15 * time.Second
	// gracePeriod is how much longer to wait after pingTimeout expires. If this process was suspended, the peer's
	// response may be sitting unread in the socket buffer. The extra time gives the read loop a chance to see it.
	gracePeriod = 250 * time.Millisecond
	// writeTimeout is how long a write may make no progress. It is longer than the wait for a slow agent.
	writeTimeout    = time.Minute
	maxPendingPongs = 2
)

// keepalive decides when to send pings and when to consider the peer dead. All times are relative to the start of the
// session. The accepting side pings an idle session at a regular interval, which it includes in each ping. The dialing
// side times out if it receives nothing for that interval plus pingTimeout. Either side can send extra pings (see
// Probe).
type keepalive struct {
	mu         sync.Mutex
	isServer   bool // true on the accepting side
	interval   time.Duration
	unanswered int           // number of waits for an answer since the peer was last heard
	pingSentAt time.Duration // when the latest ping was sent
	deadline   time.Duration // when it times out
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

// check returns the action to take now and the time of the next check. slow is true if the peer's machine is up, and
// the session should wait for its agent.
func (p *keepalive) check(now, lastRead, lastWrite time.Duration, slow bool) (keepaliveAction, time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.heard(lastRead)
	due, timeout := min(lastRead, lastWrite)+p.interval, pingTimeout
	if !p.isServer {
		due, timeout = lastRead+p.interval+overdue, pingTimeout-overdue
	}
	switch {
	case p.unanswered == 0 && now < due:
		return actionWait, due
	case p.unanswered == 0:
		return actionPing, p.sent(now, timeout)
	case now < p.deadline:
		return actionWait, p.deadline
	case !p.inGrace:
		p.inGrace = true
		return actionWait, now + gracePeriod
	case slow && p.unanswered < maxUnanswered:
		if p.unanswered%pingAgainAfter != 0 {
			return actionWait, p.sent(now, pingTimeout)
		}
		return actionPing, p.sent(now, pingTimeout)
	}
	return actionClose, 0
}

// heard notes the peer's latest data. The caller must hold p.mu.
func (p *keepalive) heard(lastRead time.Duration) {
	if lastRead >= p.pingSentAt {
		p.unanswered = 0
		p.inGrace = false
	}
}

// sent notes a ping, and returns its deadline. The caller must hold p.mu.
func (p *keepalive) sent(now, timeout time.Duration) time.Duration {
	p.unanswered++
	p.inGrace = false
	p.pingSentAt = now
	p.deadline = now + timeout
	return p.deadline
}

// timedOut returns when the latest ping was sent, and whether it has timed out.
func (p *keepalive) timedOut() (sentAt time.Duration, yes bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.pingSentAt, p.inGrace
}

// probe records an extra ping and returns the time of the next check. It returns false if a ping is already
// outstanding.
func (p *keepalive) probe(now, lastRead time.Duration) (time.Duration, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.heard(lastRead)
	if p.unanswered > 0 {
		return 0, false
	}
	return p.sent(now, pingTimeout), true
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
func (s *Session) startKeepalive(h Handler) {
	first := h.PingInterval() // The callback may take a lock whose holder calls the session.
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reason != nil {
		return
	}
	if !s.keepalive.isServer {
		s.timer = time.AfterFunc(minPingInterval+overdue, func() { s.checkKeepalive(h) })
		return
	}
	s.timer = time.AfterFunc(s.keepalive.setInterval(first), func() { s.checkKeepalive(h) })
	// The error can be ignored, because a failed write closes the session.
	s.calls.Go(func() { _ = s.write(s.keepalive.ping()) })
}

// checkKeepalive runs when the timer fires.
func (s *Session) checkKeepalive(h Handler) {
	sentAt, timedOut := s.keepalive.timedOut()
	slow := false
	if timedOut && acknowledged(s.conn, s.now()-sentAt) {
		slow = h.GiveUp == nil || !h.GiveUp()
	}
	action, next := s.keepalive.check(s.now(), time.Duration(s.lastRead.Load()), time.Duration(s.lastWrite.Load()),
		slow)
	if action == actionClose {
		s.end(errPingTimeout)
		return
	}
	s.scheduleCheck(next)
	if action == actionPing {
		if s.keepalive.isServer {
			s.keepalive.setInterval(h.PingInterval())
		}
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

// acknowledged reports whether the peer's kernel has received all that was sent, or some of it within the given time.
func acknowledged(conn net.Conn, within time.Duration) bool {
	switch c := conn.(type) {
	case *net.TCPConn:
		return tcpAcknowledged(c, within)
	case interface{ Acknowledged() bool }: // an in-memory network
		return c.Acknowledged()
	case interface{ NetConn() net.Conn }:
		return acknowledged(c.NetConn(), within)
	}
	return false
}

// Probe sends a ping, so that the session ends after three seconds if the peer's machine is gone. Call it when you
// suspect that. Probing on demand detects failures quickly without the need for frequent regular pings.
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
