package session

import (
	"encoding/binary"
	"sync"
	"time"
)

const (
	// silence ends a session if nothing arrives for this time after a ping.
	silence = 3 * time.Second
	// minQuiet and maxQuiet limit Handler.Quiet: how long the session can be idle before the accepting side sends a
	// ping.
	minQuiet = time.Second
	maxQuiet = 15 * time.Second
	// graceTime is added to silence. If this process was paused for a while, data from the other side may be waiting in
	// the kernel's buffer.
	graceTime = 250 * time.Millisecond
	// writeTimeout ends a session if a write takes longer. It is much longer than silence, because a write can be slow
	// while data is still arriving.
	writeTimeout = 10 * time.Second
)

// pulse decides when to send a ping and whether the other side is dead. All times are relative to the beginning of the
// session. The accepting side sends a ping when the session has been idle for quiet, and the ping contains that
// duration. So the dialing side expects data at least every quiet plus silence. Both sides can also send extra pings
// (see Probe).
type pulse struct {
	mu      sync.Mutex
	accepts bool // this is the accepting side
	quiet   time.Duration
	waiting bool          // nothing has arrived since the latest ping
	asked   time.Duration // when the latest ping was sent
	late    bool          // the deadline has passed, and graceTime has begun
	pings   int           // sent so far
}

// verdict is the result of pulse.look.
type verdict int

const (
	isAlive   verdict = iota // nothing to do until the returned time
	needsPing                // send a ping, then check again at the returned time
	isSilent                 // end the session
)

// look decides what to do. heard and sent are the times of the latest data in each direction.
func (p *pulse) look(now, heard, sent time.Duration) (verdict, time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.waiting && heard >= p.asked {
		p.waiting, p.late = false, false
	}
	end := heard + p.quiet + silence
	switch {
	case p.waiting:
		end = p.asked + silence
	case p.accepts:
		due := min(heard, sent) + p.quiet
		if now < due {
			return isAlive, due
		}
		p.waiting = true
		p.late = false
		p.asked = now
		return needsPing, now + silence
	}
	switch {
	case now < end:
		p.late = false
		return isAlive, end
	case !p.late:
		p.late = true
		return isAlive, now + graceTime
	}
	return isSilent, 0
}

// ask records an extra ping and returns the time at which to call look. It returns false if a ping is already waiting
// for a response.
func (p *pulse) ask(now, heard time.Duration) (time.Duration, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.waiting && heard < p.asked {
		return 0, false
	}
	p.waiting = true
	p.late = false
	p.asked = now
	return now + silence, true
}

// setQuiet sets how long the session can be idle, and returns the value within its limits.
func (p *pulse) setQuiet(d time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.quiet = min(max(d, minQuiet), maxQuiet)
	return p.quiet
}

// ping returns a frame with a ping.
func (p *pulse) ping() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pings++
	if !p.accepts {
		return frame(framePing, 0)
	}
	return frame(framePing, 0, binary.BigEndian.AppendUint32(nil, uint32(p.quiet/time.Millisecond)))
}
