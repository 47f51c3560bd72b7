package standby

import (
	"context"

	"cube/agent/server/storage/volumebackup"
	"cube/agent/server/storage/walarchive"
	"cube/api"
)

// proof is an attempt to find the position from which on the primary waits.
type proof struct {
	changed  uint64 // see api.Standby
	cancel   func()
	done     chan struct{}
	position uint64 // 0 if the attempt has failed
}

// join sets the fact once the standby has flushed a position that was read after the primary had begun to wait.
func (t *tender) join(s *situation, primary walarchive.ReplicaState) error {
	if !s.primary.Wanted() { // The proof would say nothing about its successor.
		return nil
	}
	p := t.proof
	if p == nil || p.changed != s.Changed {
		t.prove(s)
		return nil
	}
	select {
	case <-p.done:
	default:
		return nil
	}
	if p.position == 0 {
		t.proof = nil
		return nil
	}
	if !primary.Waits || primary.Confirmed < p.position {
		return nil
	}
	t.logger.Info("the standby has every commit", "node", s.node.Name)
	t.report.trouble, t.report.failing, t.attempts = "", false, 0
	return t.advance(s, api.StandbySynchronous)
}

// prove works in the background, because it takes checkpoints, and the standby may die meanwhile.
func (t *tender) prove(s *situation) {
	if t.proof != nil {
		t.proof.cancel()
	}
	ctx, cancel := context.WithCancel(t.leadership.Context())
	p := &proof{changed: s.Changed, cancel: cancel, done: make(chan struct{})}
	t.proof = p
	t.helpers.Go(func() {
		defer close(p.done)
		defer cancel()
		primary := walarchive.NewReplica(volumebackup.InstanceOf(t.dispatcher, s.primary))
		defer primary.Close()
		if position, err := primary.ConfirmWait(ctx, s.name()); err == nil {
			p.position = position
		}
	})
}
