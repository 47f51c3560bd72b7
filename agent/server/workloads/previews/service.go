// Package previews turns submitted jobs into a copy that can run beside production, and deletes such copies when they
// expire or a disk runs out of room. See api.Preview.
package previews

import (
	"cmp"
	"context"
	"time"

	"cube/agent/server/core/loop"
	"cube/agent/server/core/replica"
	"cube/agent/server/storage/volumes"
	"cube/api"
	"cube/fsm"
)

const (
	pollInterval   = time.Second // while a preview is being deleted
	strayInterval  = time.Minute // Polling is cheaper than watching every node of a large cluster.
	discardTimeout = time.Minute // A node that hangs must not hold up the other previews for good.

	diskPause = time.Second / 2 // lets one pass over the nodes handle a burst of changes
	// recheckInterval catches an instance that the scheduler placed just as its node ran out of room.
	recheckInterval = 10 * time.Second
)

// Service implements api.Previews. It is safe for concurrent use.
type Service struct {
	replica *replica.Replica
	volumes *volumes.Service
}

// New returns the service.
func New(r *replica.Replica, volumes *volumes.Service) *Service {
	return &Service{replica: r, volumes: volumes}
}

// DeletePreview implements api.Previews.
func (s *Service) DeletePreview(ctx context.Context, namespace string, w api.WriteMeta) error {
	if err := api.CheckNamespace(namespace); err != nil {
		return err
	}
	if err := api.PermissionsFrom(ctx).Require(api.CapRun, namespace); err != nil {
		return err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return err
	}
	if !api.IsPreview(namespace) {
		return api.Errorf(api.CodeInvalid, "%s is not a preview. Any other namespace ends when you purge its jobs and remove its quota", namespace)
	}
	_, err := s.replica.Apply(&fsm.DeletePreview{Namespace: namespace}, replica.UserOrigin(w))
	return err
}

// Lead deletes the previews that have expired, and those on a disk that is almost full.
func (s *Service) Lead(l *replica.Leadership) {
	state := s.replica.LoopState("previews")
	l.Go(func(ctx context.Context) error {
		return loop.Run(ctx, state.Now, func(time.Time) (loop.Wakeup, error) { return relieveDisks(&state) })
	})
	l.Go(func(ctx context.Context) error {
		return loop.Run(ctx, state.Now, func(now time.Time) (loop.Wakeup, error) {
			next := loop.Wakeup{Changes: [4]<-chan struct{}{state.Watch(fsm.TableQuotas)}}
			snapshot := state.Machine.Snapshot()
			stray, possible := snapshot.StrayPreviews()
			if possible {
				next.At = now.Add(strayInterval)
			}
			for _, p := range append(stray, snapshot.Previews()...) {
				due := p.Expires
				if p.Deleting || !due.After(now) {
					if err := s.advance(ctx, &state, p); err != nil {
						return next, err
					}
					due = state.Now().Add(pollInterval)
				}
				next.At = api.Earliest(cmp.Or(next.At, due), due)
			}
			return next, nil
		})
	})
}

// relieveDisks begins to delete the previews on the nodes that have no room for them. It only watches the nodes while
// there are previews.
func relieveDisks(state *loop.State) (loop.Wakeup, error) {
	next := loop.Wakeup{Changes: [4]<-chan struct{}{state.Watch(fsm.TableQuotas)}, Pause: diskPause}
	if len(state.Machine.Snapshot().Previews()) == 0 {
		return next, nil
	}
	next.Changes[1] = state.Watch(fsm.TableNodes)
	snapshot := state.Machine.Snapshot()
	for n := range snapshot.Nodes() {
		if n.HasRoomForPreviews() || n.Status != api.NodeReady { // A node that is away can't give anything back.
			continue
		}
		next.At = state.Now().Add(recheckInterval)
		for _, namespace := range snapshot.PreviewsOn(n) {
			if p := snapshot.Preview(namespace); p == nil || p.Deleting {
				continue
			}
			state.Logger.Warn("deleting a preview, because a disk is almost full", "preview", namespace, "node", n.Name)
			if err := state.Apply(&fsm.DeletePreview{Namespace: namespace, FullNode: n.Name}); err != nil {
				return next, err
			}
		}
	}
	return next, nil
}

// advance takes one step in deleting a preview. It writes nothing while it waits.
func (s *Service) advance(ctx context.Context, state *loop.State, p api.Preview) error {
	snapshot := state.Machine.Snapshot()
	left, current := snapshot.PreviewRemains(p.Namespace), snapshot.Preview(p.Namespace)
	deleting := current != nil && current.Deleting
	if !deleting || left.Advances() {
		return state.Apply(&fsm.DeletePreview{Namespace: p.Namespace, IfExpired: true})
	}
	if left.HasJobs() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, discardTimeout)
	defer cancel()
	for _, v := range left.Volumes {
		if err := s.volumes.Discard(ctx, v); err != nil {
			state.Logger.Debug("failed to delete a preview's volume, will retry", "volume", v.Name, "error", err)
		}
	}
	return nil
}
