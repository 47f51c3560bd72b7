package gossip

import (
	"context"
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

// Close shuts down the pool and waits for in-flight joins. Unless Leave is called first, other members will consider
// this agent failed. Run calls Close automatically.
func (p *Pool) Close() error {
	err := p.list.Shutdown()
	p.joins.Wait()
	if err != nil {
		return fmt.Errorf("failed to stop gossip: %w", err)
	}
	return nil
}
