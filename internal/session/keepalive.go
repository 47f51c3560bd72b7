package session

import (
	"encoding/binary"
	"sync"
	"time"
)

const (
	// pingTimeout ends a session if nothing arrives for this time after a ping.
	pingTimeout = 3 * time.Second
	// minPingInterval and maxPingInterval limit Handler.Quiet: how long the session can be idle before the accepting
	// side sends a ping.
	minPingInterval = time.Second
	maxPingInterval = 15 * time.Second
	// gracePeriod is added to silence. If this process was paused for a while, data from the other side may be waiting
	// in the kernel's buffer.
	gracePeriod = 250 * time.Millisecond
	// writeTimeout ends a session if a write takes longer. It is much longer than silence, because a write can be slow
	// while data is still arriving.
	writeTimeout = 10 * time.Second
)

// keepalive decides when to send a ping and whether the other side is dead. All times are relative to the beginning of
// the session. The accepting side sends a ping when the session has been idle for quiet, and the ping contains that
// duration. So the dialing side expects data at least every quiet plus silence. Both sides can also send extra pings
// (see Probe).
type keepalive struct {
	mu         sync.Mutex
	isServer   bool // this is the accepting side
	interval   time.Duration
	waiting    bool          // nothing has arrived since the latest ping
	pingSentAt time.Duration // when the latest ping was sent
	inGrace    bool          // the deadline has passed, and gracePeriod has begun
	pings      int           // sent so far
}

// keepaliveAction is the result of pulse.look.
type keepaliveAction int

const (
	actionWait  keepaliveAction = iota // nothing to do until the returned time
	actionPing                         // send a ping, then check again at the returned time
	actionClose                        // end the session
)

// check decides what to do. heard and sent are the times of the latest data in each direction.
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

// probe records an extra ping and returns the time at which to call look. It returns false if a ping is already waiting
// for a response.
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

// setInterval sets how long the session can be idle, and returns the value within its limits.
func (p *keepalive) setInterval(d time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.interval = min(max(d, minPingInterval), maxPingInterval)
	return p.interval
}

// ping returns a frame with a ping.
func (p *keepalive) ping() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pings++
	if !p.isServer {
		return frame(framePing, 0)
	}
	return frame(framePing, 0, binary.BigEndian.AppendUint32(nil, uint32(p.interval/time.Millisecond)))
}
