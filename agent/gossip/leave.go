package gossip

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/memberlist"
)

// Leave tells the other members that this agent is leaving gracefully. It blocks until the message has reached some of
// them, a one-second timeout expires, or ctx is done. Subsequent calls are no-ops.
func (p *Pool) Leave(ctx context.Context) (err error) {
	p.leave.Do(func() {
		p.mu.Lock()
		p.leaving = true
		p.mu.Unlock()
		alone := p.isAlone()
		message := leaveMessage{name: memberName(p.self), incarnation: p.incarnation, sent: make(chan struct{})}
		p.leaveMessages.QueueBroadcast(message)
		// A broadcast can miss a member, and state syncs don't carry this message, so notify the servers directly too.
		for _, addr := range p.otherServers() {
			_ = p.list.SendToAddress(memberlist.Address{Addr: addr}, message.Message()) // best effort
		}
		if e := p.list.Leave(timeLeft(ctx)); e != nil {
			err = fmt.Errorf("failed to leave gossip pool: %w", e)
		}
		if alone {
			return
		}
		select {
		case <-message.sent:
		case <-time.After(timeLeft(ctx)):
			err = errors.Join(err, errors.New("timed out before the other members received this agent's leave message"))
		}
	})
	return err
}

// timeLeft returns the time remaining until ctx's deadline, capped at announceTimeout. It never returns 0, which
// memberlist treats as no timeout.
func timeLeft(ctx context.Context) time.Duration {
	left := announceTimeout
	if d, ok := ctx.Deadline(); ok {
		left = min(left, time.Until(d))
	}
	if ctx.Err() != nil {
		left = 0
	}
	return max(left, time.Millisecond)
}

// leaveMessage announces that an agent is leaving gracefully. It is needed because memberlist reports that a member is
// gone without saying why. The message can arrive before or after memberlist's notification (see
// memberTable.markLeaving). It includes the agent's incarnation so that a delayed message is ignored if the agent has
// since restarted.
type leaveMessage struct {
	name        string
	incarnation uint64
	sent        chan struct{} // If non-nil, this channel is closed once the message has been sent to enough members.
}

const leaveMessageVersion = 1

func decodeLeaveMessage(b []byte) (leaveMessage, bool) {
	if len(b) == 0 || b[0] != leaveMessageVersion {
		return leaveMessage{}, false
	}
	incarnation, n := binary.Uvarint(b[1:])
	if n <= 0 {
		return leaveMessage{}, false
	}
	return leaveMessage{name: string(b[1+n:]), incarnation: incarnation}, true
}

// Message, Finished, Invalidates and Name implement memberlist.NamedBroadcast.
func (m leaveMessage) Message() []byte {
	return append(binary.AppendUvarint([]byte{leaveMessageVersion}, m.incarnation), m.name...)
}

func (m leaveMessage) Finished() {
	if m.sent != nil {
		close(m.sent)
	}
}

func (m leaveMessage) Invalidates(memberlist.Broadcast) bool { return false }
func (m leaveMessage) Name() string                          { return m.name }
