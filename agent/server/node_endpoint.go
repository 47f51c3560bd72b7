package server

import (
	"context"
	"strings"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// ListNodes implements api.Nodes.
func (s *Server) ListNodes(ctx context.Context, q api.Query) ([]*api.NodeView, api.ReadMeta, error) {
	p := api.PermissionsFrom(ctx)
	return read(ctx, s, q, lookup[[]*api.NodeView]{
		keys: staticKeys(fsm.WatchKey{Table: fsm.TableNodes}),
		get: func(snapshot *fsm.Snapshot) ([]*api.NodeView, error) {
			out := []*api.NodeView{}
			for n := range snapshot.Nodes() {
				if strings.HasPrefix(n.ID, q.Prefix) || strings.HasPrefix(n.Name, q.Prefix) {
					out = append(out, filterNode(p, s.nodeView(snapshot, n)))
				}
			}
			return out, nil
		},
	})
}

// nodeView returns the API representation of n, including its resource usage. On the leader, it also includes the
// node's load and last contact time.
func (s *Server) nodeView(snapshot *fsm.Snapshot, n *api.Node) *api.NodeView {
	v := &api.NodeView{Node: *n, State: n.State(), EdgeAllowed: snapshot.EdgeAllowed(n.ID)}
	v.StatusReason = wording.Reason(n.StatusReason)
	v.Held, v.Allocations, v.Running = snapshot.NodeHeld(n.ID)
	v.DeviceUse = snapshot.NodeDevices(n.ID)
	if len(n.Volumes) > 0 {
		v.VolumeUse = snapshot.NodeVolumes(n.ID)
	}
	t := s.leadership.Load()
	if t != nil {
		c := t.directory.Contact(n.ID, time.Now())
		v.Load, v.LastContact, v.Connected = t.directory.Load(n.ID), c.LastSeen, c.Connected
	}
	v.Problems = wording.NodeProblems(n, t != nil && !v.Connected)
	return v
}

// nodeKeys returns a lookup.keys function for queries about the given node.
func (s *Server) nodeKeys(id string, tables ...fsm.Table) func(*fsm.Snapshot) ([]fsm.WatchKey, error) {
	return func(snapshot *fsm.Snapshot) ([]fsm.WatchKey, error) {
		n, err := s.findNode(snapshot, id)
		if err != nil {
			return nil, err
		}
		keys := make([]fsm.WatchKey, len(tables))
		for i, table := range tables {
			keys[i] = fsm.WatchKey{Table: table, Key: n.ID}
		}
		return keys, nil
	}
}

// Node implements api.Nodes.
func (s *Server) Node(ctx context.Context, id string, q api.Query) (*api.NodeView, api.ReadMeta, error) {
	return read(ctx, s, q, lookup[*api.NodeView]{
		keys: s.nodeKeys(id, fsm.TableNodes, fsm.TableNodeAllocations),
		get: func(snapshot *fsm.Snapshot) (*api.NodeView, error) {
			n, err := s.findNode(snapshot, id)
			if err != nil {
				return nil, err
			}
			return filterNode(api.PermissionsFrom(ctx), s.nodeView(snapshot, n)), nil
		},
	})
}

// NodeAllocations implements api.Nodes.
func (s *Server) NodeAllocations(ctx context.Context, id string, q api.Query) ([]*api.Allocation, api.ReadMeta, error) {
	return read(ctx, s, q, lookup[[]*api.Allocation]{
		keys: s.nodeKeys(id, fsm.TableNodeAllocations),
		get: func(snapshot *fsm.Snapshot) ([]*api.Allocation, error) {
			n, err := s.findNode(snapshot, id)
			if err != nil {
				return nil, err
			}
			return allocationPage(snapshot, visibleRows(api.PermissionsFrom(ctx), snapshot.NodeRows(n.ID, 0)), q)
		},
	})
}

// SetNodeEligibility implements api.Nodes.
func (s *Server) SetNodeEligibility(_ context.Context, id string, r api.EligibilityRequest,
	w api.WriteMeta) (*api.NodeView, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	return s.writeNode(id, w, func(node string) fsm.Body {
		return &fsm.SetEligibility{Node: node, Ineligible: !r.Eligible, Reason: r.Reason}
	})
}

// RemoveNode implements api.Nodes.
func (s *Server) RemoveNode(_ context.Context, id string, r api.NodeRemoval, w api.WriteMeta) (*api.NodeView, error) {
	if err := s.checkWrite(w); err != nil {
		return nil, err
	}
	snapshot := s.machine.Snapshot()
	n, err := s.findNodeToRemove(snapshot, id, r.Force)
	if api.CodeOf(err) == api.CodeNotFound {
		// The node may have changed its name, or may have been offline for so long that only its member key remains in
		// the state.
		if m, keyErr := s.findMemberKey(api.RoleClient, id); keyErr == nil {
			if n, err = snapshot.Node(m.ID), nil; n == nil {
				gone := api.Node{ID: m.ID, Name: m.Name, Status: api.NodeDown}
				return &api.NodeView{Node: gone}, s.revokeMember(m.ID, w)
			}
		}
	}
	if err != nil {
		return nil, err
	}
	w = about(w, n.Name, auditFields("id", n.ID))
	if _, err := s.proposer.apply(&fsm.RemoveNode{Node: n.ID, Force: r.Force}, userOrigin(w)); err != nil {
		return nil, err
	}
	return s.nodeView(snapshot, n), nil
}

// writeNode commits a user-requested node update and returns the updated node.
func (s *Server) writeNode(id string, w api.WriteMeta, body func(node string) fsm.Body) (*api.NodeView, error) {
	if err := s.checkWrite(w); err != nil {
		return nil, err
	}
	n, err := s.findNode(s.machine.Snapshot(), id)
	if err != nil {
		return nil, err
	}
	if _, err := s.proposer.apply(body(n.ID), userOrigin(about(w, n.Name, ""))); err != nil {
		return nil, err
	}
	snapshot := s.machine.Snapshot()
	if n = snapshot.Node(n.ID); n == nil {
		return nil, api.Errorf(api.CodeNotFound, "node %s no longer exists", id)
	}
	return s.nodeView(snapshot, n), nil
}
