package volumes

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
)

// MoveVolume implements api.Volumes. It only starts the move; moveLoop carries it out.
func (s *Service) MoveVolume(ctx context.Context, name string, r api.VolumeMoveRequest,
	w api.WriteMeta) (*api.VolumeMove, error) {
	p := api.PermissionsFrom(ctx)
	if r.To == "" {
		return nil, api.Errorf(api.CodeInvalid, "a destination node is required")
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	snapshot := s.replica.Snapshot()
	to, err := s.dispatcher.FindNode(snapshot, r.To)
	if err != nil {
		return nil, err
	}
	if m := lockingMove(snapshot, to.ID, name); m != nil && m.Cancelable() {
		sameNodes := m.To == to.ID && (api.VolumeLocation{Node: r.From}).Matches(m.From, m.FromName)
		if !m.IsRestore() && sameNodes && view.SeesVolume(p, &m.Volume) {
			return view.FilterMove(p, m), nil
		}
	}
	from, err := s.moveSource(p, snapshot, name, r.From, to)
	if err != nil {
		return nil, err
	}
	if err := authorizeVolume(p, api.CapRun, from); err != nil {
		return nil, err
	}
	w = auditlog.About(w, name, auditlog.Fields("from", from.NodeName, "to", to.Name))
	move := &fsm.MoveVolume{Volume: name, From: from.NodeID, To: to.ID}
	relocation, err := snapshot.PlanMove(move)
	if err := s.checkRelocation(ctx, snapshot, relocation, move.From, err); err != nil {
		return nil, err
	}
	// Check with the destination node first to avoid stopping instances for a move that can't succeed.
	worker, err := s.catalog.connected(to, "move volume "+name)
	if err != nil {
		return nil, err
	}
	accept := model.VolumeChange{Step: model.VolumeAccept, Name: name, Namespaces: from.Namespaces}
	if _, err := worker.Volume(ctx, accept); err != nil {
		return nil, withNode(to, err)
	}
	return s.startMove(p, move, w, func(m *api.VolumeMove) bool { return m.Volume.Name == name && m.From == move.From })
}

// startMove applies a command, and returns the move that it has started, as the caller sees it.
func (s *Service) startMove(p *api.Permissions, c fsm.Body, w api.WriteMeta,
	matches func(*api.VolumeMove) bool) (*api.VolumeMove, error) {
	if _, err := s.replica.Apply(c, replica.UserOrigin(w)); err != nil {
		return nil, err
	}
	if m := latestMove(s.replica.Snapshot(), matches); m != nil {
		return view.FilterMove(p, m), nil
	}
	return nil, api.Errorf(api.CodeConflict, "the request ID was already used for another request")
}

// moveSource returns the copy to move.
func (s *Service) moveSource(p *api.Permissions, snapshot *fsm.Snapshot, name, from string,
	to *api.Node) (*api.VolumeView, error) {
	if from != "" {
		n, err := s.dispatcher.FindNode(snapshot, from)
		if err != nil {
			return nil, err
		}
		return findView(p, snapshot, name, n)
	}
	found := slices.DeleteFunc(viewsNamed(p, snapshot, name), func(v *api.VolumeView) bool {
		return v.Gone || v.State.IsSpare() || v.NodeID == to.ID
	})
	if v := to.Volume(name); len(found) == 0 && v != nil && view.SeesVolume(p, v) {
		return findView(p, snapshot, name, to) // let PlanMove report the error
	}
	return onlyView(preferBound(found), name, "-from")
}

// CancelVolumeMove implements api.Volumes.
func (s *Service) CancelVolumeMove(ctx context.Context, name string, from api.VolumeLocation,
	w api.WriteMeta) (*api.VolumeMove, error) {
	p := api.PermissionsFrom(ctx)
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	found := slices.DeleteFunc(view.VisibleMoves(p, s.replica.Snapshot().VolumeMoves()), func(m *api.VolumeMove) bool {
		return m.Volume.Name != name || !m.Cancelable() || !from.Matches(m.From, m.FromName)
	})
	switch {
	case len(found) == 0:
		return nil, api.Errorf(api.CodeConflict, "volume %.80q is not being moved", name)
	case len(found) > 1:
		return nil, api.Errorf(api.CodeAmbiguous,
			"volume %s is being moved from %d nodes: use -from to select the source node", name,
			len(found))
	}
	if err := authorizeVolume(p, api.CapRun, &api.VolumeView{NodeVolume: found[0].Volume}); err != nil {
		return nil, err
	}
	cancel := &fsm.AdvanceVolumeMove{ID: found[0].ID, Stage: api.MoveReverting,
		Failure: reason.VolumeCancelled.New(cmp.Or(w.Who, "unknown"))}
	if _, err := s.replica.Apply(cancel, replica.UserOrigin(w)); err != nil {
		return nil, err
	}
	canceled := cmp.Or(s.replica.Snapshot().VolumeMove(cancel.ID), found[0])
	return view.FilterMove(p, viewMove(canceled)), nil
}

// ListVolumeMoves implements api.Volumes.
func (s *Service) ListVolumeMoves(ctx context.Context, q api.Query) ([]*api.VolumeMove, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, q, replica.Lookup[[]*api.VolumeMove]{
		Keys: replica.StaticKeys(fsm.WatchKey{Table: fsm.TableVolumes}),
		Get: func(snapshot *fsm.Snapshot) (out []*api.VolumeMove, _ error) {
			for _, m := range view.VisibleMoves(api.PermissionsFrom(ctx), snapshot.VolumeMoves()) {
				if strings.HasPrefix(m.Volume.Name, q.Prefix) {
					out = append(out, viewMove(m))
				}
			}
			return out, nil
		},
	})
}

// lockingMove returns the move that is preventing tasks from using a volume on the given node, or nil if there is none.
func lockingMove(s *fsm.Snapshot, node, volume string) *api.VolumeMove {
	return latestMove(s, func(m *api.VolumeMove) bool { return m.Volume.Name == volume && m.Locks(node) })
}

func latestMove(s *fsm.Snapshot, matches func(*api.VolumeMove) bool) *api.VolumeMove {
	for _, m := range slices.Backward(s.VolumeMoves()) {
		if matches(m) {
			return viewMove(m)
		}
	}
	return nil
}

func viewMove(m *api.VolumeMove) *api.VolumeMove {
	view := *m
	view.Failure = wording.PlainReason(m.Failure)
	return &view
}
