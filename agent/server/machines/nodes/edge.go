package nodes

import (
	"context"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
)

// edgeModeTimeout leaves a busy node time to start a process and to register again.
const edgeModeTimeout = 20 * time.Second

// SetEdgePermission implements api.Nodes.
func (s *Service) SetEdgePermission(ctx context.Context, id string, r api.EdgePermission,
	w api.WriteMeta) (*api.NodeView, error) {
	// A caller must not be able to avoid the audit entry by hanging up.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), edgeModeTimeout)
	defer cancel()
	if r.Mode != "" { // This comes first, so that nothing changes if the node refuses.
		if err := s.setEdgeMode(ctx, id, r.Mode, w); err != nil {
			return nil, err
		}
	}
	v, err := s.writeNode(id, w, func(node string) fsm.Body {
		return &fsm.SetEdgePermission{Node: node, Allowed: r.Allowed}
	})
	if err != nil || r.Mode == "" {
		return v, err
	}
	// Wait until the node has registered again, because it reports its ports then.
	state := s.replica.LoopState("edge")
	for {
		changed := state.Watch(fsm.TableNodes)
		snapshot := s.replica.Snapshot()
		if n := snapshot.Node(v.ID); n != nil && edgeMode(n) == r.Mode {
			return s.nodeView(snapshot, n), nil
		}
		if !signal.Wait(ctx, changed, time.Time{}) {
			return v, nil
		}
	}
}

func (s *Service) setEdgeMode(ctx context.Context, id string, mode api.EdgeMode, w api.WriteMeta) error {
	if err := mode.Check(); err != nil {
		return err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return err
	}
	n, err := s.dispatcher.FindNode(s.replica.Snapshot(), id)
	if err != nil {
		return err
	}
	worker, err := s.dispatcher.WorkerOf(n.ID)
	if err != nil {
		return api.Errorf(api.CodeConflict, "node %s is not connected. Start its agent, and try again", n.Name)
	}
	return worker.SetEdgeMode(ctx, mode)
}

func edgeMode(n *api.Node) api.EdgeMode {
	switch {
	case n.Edge == nil:
		return api.EdgeModeOff
	case n.Edge.Local:
		return api.EdgeModeLocal
	}
	return api.EdgeModeOn
}
