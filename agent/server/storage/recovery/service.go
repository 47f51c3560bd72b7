// Package recovery carries out the recovery of a lost node's volumes, for a user or for a job with failover. Package
// volumebackup plans it, and each step is an ordinary restore or release that the guard judges.
package recovery

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"cube/agent/server/core/dispatcher"
	"cube/agent/server/core/loop"
	"cube/agent/server/core/replica"
	"cube/agent/server/machines/leases"
	"cube/agent/server/storage/volumebackup"
	"cube/agent/server/storage/volumes"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/share"
	"cube/internal/lib/signal"
)

// Service implements api.Recoveries. It is safe for concurrent use.
type Service struct {
	replica    *replica.Replica
	dispatcher *dispatcher.Service
	leases     *leases.Service
	volumes    *volumes.Service
	backups    *volumebackup.Service

	turns        share.Pool                           // one pass at a time for each node
	lonelyImages atomic.Pointer[map[[2]string]string] // by node and job; see watchImages
	outlooks     replica.LeaderLocal[*sync.Map]
}

// New returns the service.
func New(r *replica.Replica, dispatcher *dispatcher.Service, leases *leases.Service, volumes *volumes.Service,
	backups *volumebackup.Service) *Service {
	return &Service{replica: r, dispatcher: dispatcher, leases: leases, volumes: volumes, backups: backups}
}

// PlanNodeRecovery implements api.Recoveries.
func (s *Service) PlanNodeRecovery(ctx context.Context, node string) (*api.NodeRecovery, error) {
	return s.backups.PlanNodeRecovery(ctx, node, nil)
}

// RecoverNode implements api.Recoveries.
func (s *Service) RecoverNode(ctx context.Context, node string, r api.RecoveryRequest,
	w api.WriteMeta) (*api.NodeRecovery, error) {
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	w.RequestID = "" // A pass makes several writes, and can be repeated anyway.
	order := fsm.Recovery{NodeID: node, By: w.Who, Since: r.Since, Steps: r.Steps, Consent: w.Consent}
	plan, err := s.recoverFor(ctx, order, w)
	if err != nil || !isRestoring(s.replica.Snapshot(), plan.NodeID) {
		return plan, err
	}
	order.NodeID = plan.NodeID
	_, err = s.replica.Apply(&fsm.SetRecovery{Recovery: order}, replica.LoopOrigin("recovery"))
	if api.CodeOf(err) == api.CodeIncompatible { // The lost server may hold up an upgrade. The caller finishes then.
		err = nil
	}
	return plan, err
}

// recoverFor makes one pass for a user.
func (s *Service) recoverFor(ctx context.Context, order fsm.Recovery, w api.WriteMeta) (*api.NodeRecovery, error) {
	if err := s.turns.Wait(ctx, order.NodeID, share.Each(1)); err != nil {
		return nil, err
	}
	defer s.turns.Release(order.NodeID, 1)
	plan, err := s.PlanNodeRecovery(ctx, order.NodeID)
	if err != nil {
		return nil, err
	}
	p := &pass{Service: s, plan: plan, write: w, since: order.Since}
	p.keepAccepted(order.Steps)
	for _, step := range plan.Steps {
		if step.Acts() { // A later leader goes on without the caller's permissions.
			if err := api.PermissionsFrom(ctx).RequireFor(api.CapExec, step.Job); err != nil {
				return nil, err
			}
		}
	}
	if err := p.checkSilent(ctx); err != nil {
		return nil, err
	}
	if err := p.carryOut(ctx); err != nil {
		return nil, err
	}
	return plan, p.releaseLocks()
}

// isRestoring reports whether a restore of a lost node's volume has yet to switch.
func isRestoring(state *fsm.Snapshot, node string) bool {
	for _, m := range state.VolumeMoves() {
		if m.From == node && recovers(m) && m.Cancelable() {
			return true
		}
	}
	return false
}

// recovers reports whether a move needs nothing from the volume's old home.
func recovers(m *api.VolumeMove) bool { return m.IsRestore() || m.Promotion != "" }

// Lead finishes the recoveries that users have begun, and fails over.
func (s *Service) Lead(l *replica.Leadership) {
	outlooks := &sync.Map{}
	s.outlooks.Set(l, outlooks)
	l.Go(s.watchImages)
	state := s.replica.LoopState("recovery")
	l.Go(func(ctx context.Context) error {
		ctx = api.WithPermissions(ctx, &api.Permissions{Owner: true})
		var attended sync.Map // by node ID
		var running sync.WaitGroup
		defer running.Wait()
		return loop.Run(ctx, state.Now, func(now time.Time) (loop.Wakeup, error) {
			next := loop.Wakeup{Pause: loop.MigrationInterval,
				Changes: [4]<-chan struct{}{state.Watch(fsm.TableVolumes), state.Watch(fsm.TableNodes)}}
			snapshot := state.Machine.Snapshot()
			if len(snapshot.Leases())+len(snapshot.Recoveries()) > 0 { // An instance may stop answering.
				next.At = now.Add(lookInterval)
			}
			for _, node := range nodesInTrouble(snapshot) {
				if _, has := attended.LoadOrStore(node, true); !has {
					running.Go(func() {
						defer attended.Delete(node)
						s.attend(ctx, &failover{Service: s, node: node, outlooks: outlooks, logger: state.Logger})
					})
				}
			}
			return next, nil
		})
	})
}

func nodesInTrouble(state *fsm.Snapshot) (nodes []string) {
	for _, r := range state.Recoveries() {
		nodes = append(nodes, r.NodeID)
	}
	for _, l := range state.Leases() {
		if isInTrouble(state, l) {
			nodes = append(nodes, l.NodeID)
		}
	}
	return nodes
}

// attend looks after one node for as long as it is in trouble, so that its store holds up no other.
func (s *Service) attend(ctx context.Context, f *failover) {
	defer f.publish(nil)
	for {
		ordered := s.finishOrder(ctx, f.node)
		if (!ordered && !f.step(ctx)) || !signal.Pause(ctx, time.Second) {
			return
		}
	}
}

// finishOrder takes a user's recovery of a node further, and reports whether there is one.
func (s *Service) finishOrder(ctx context.Context, node string) (ordered bool) {
	state := s.replica.Snapshot()
	for _, order := range state.Recoveries() {
		if order.NodeID != node {
			continue
		}
		n := state.Node(node)
		isBack := n != nil && n.Status != api.NodeDown // The consent was for this absence only.
		if !isBack && isRestoring(state, node) {
			return true
		}
		var err error
		if !isBack {
			_, err = s.recoverFor(ctx, order, api.WriteMeta{Who: order.By, Consent: order.Consent})
		}
		if ctx.Err() == nil && api.CodeOf(err) != api.CodeBusy && !isRestoring(s.replica.Snapshot(), node) {
			// If this fails, the next look tries again.
			_, _ = s.replica.Apply(&fsm.SetRecovery{Recovery: order, Ended: true}, replica.LoopOrigin("recovery"))
		}
		return true
	}
	return false
}
