package leases

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

// askTimeout is how long a server has to say when it last granted a lease. Without an answer, it may have just now.
const askTimeout = 2 * time.Second

// Silence returns for how long a majority of the servers has granted none of the volumes' leases. It only counts the
// servers that have applied the given index. Any majority that grants a lease includes one of them.
func (s *Service) Silence(ctx context.Context, node string, volumes []string, applied uint64) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	voters := s.voters()
	silences := make([]time.Duration, len(voters))
	var all sync.WaitGroup
	for i, id := range voters {
		all.Go(func() {
			ask := s.LastGrant
			if id != s.replica.ID() {
				ask = s.peers.Peer(id).LastGrant
			}
			last, err := ask(ctx, &rpc.GrantQuery{Node: node, Volumes: volumes})
			if err == nil && last.Index >= applied {
				silences[i] = last.Ago
			}
		})
	}
	all.Wait()
	slices.SortFunc(silences, func(a, b time.Duration) int { return cmp.Compare(b, a) })
	return silences[len(voters)/2]
}

// AwaitSilence reports whether Silence reaches api.LeaseExpiry in the time that this takes if the node is silent now.
func (s *Service) AwaitSilence(ctx context.Context, node string, volumes []string,
	applied uint64) (silence time.Duration, ok bool) {
	deadline := time.Now().Add(api.LeaseExpiry + 2*askTimeout)
	for {
		silence = s.Silence(ctx, node, volumes, applied)
		if silence >= api.LeaseExpiry {
			return silence, true
		}
		if time.Now().After(deadline) || !signal.Pause(ctx, time.Second/2) {
			return silence, false
		}
	}
}

// Fence ends the renewals of some of a node's leases, and returns once their writers can no longer run.
func (s *Service) Fence(ctx context.Context, node string, volumes []string) error {
	o := replica.LoopOrigin("leases")
	fence := &fsm.ChangeLeases{Node: node, Volumes: volumes, Step: fsm.LeaseFence}
	if _, err := s.replica.Apply(fence, o); err != nil {
		return err
	}
	seen := s.replica.Snapshot().Index()
	silence, ok := s.AwaitSilence(ctx, node, volumes, seen)
	if !ok {
		return api.Errorf(api.CodeBusy, "too few servers have confirmed that the node's lease has expired")
	}
	_, err := s.replica.Apply(&fsm.ChangeLeases{Node: node, Volumes: volumes, Step: fsm.LeaseExpire, Seen: seen,
		Frozen: s.FrozenAt(silence)}, o)
	return err
}

// FrozenAt returns until when the writers may run, given the result of Silence.
func (s *Service) FrozenAt(silence time.Duration) time.Time {
	return s.replica.Time().Add(min(0, api.LeaseTerm-silence)).UTC()
}
