package gossip

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Leave tells the other members that this agent is leaving gracefully. It waits until some of them have received the
// message, for at most a second or until ctx is done. Further calls have no effect.
func (p *Pool) Leave(ctx context.Context) (err error) {
	p.leave.Do(func() {
		p.mu.Lock()
		p.leaving = true
		p.mu.Unlock()
		alone := p.isAlone()
		message := leaveMessage{name: memberName(p.self), incarnation: p.incarnation, sent: make(chan struct{})}
		p.leaveMessages.QueueBroadcast(message)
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

// timeLeft returns the time until ctx is done, at most announceTimeout. It never returns 0, which memberlist treats as
// no limit.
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

// Close stops the pool. Unless Leave was called before, other members will see this agent as failed. Close waits for
// joins in progress. Run calls Close.
func (p *Pool) Close() error {
	err := p.list.Shutdown()
	p.joins.Wait()
	if err != nil {
		return fmt.Errorf("failed to stop gossip: %w", err)
	}
	return nil
}
