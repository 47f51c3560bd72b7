package nodes

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// ListNodes implements api.Nodes.
func (s *Service) ListNodes(ctx context.Context, q api.Query) ([]*api.NodeView, api.ReadMeta, error) {
	p := api.PermissionsFrom(ctx)
	return replica.Read(ctx, s.replica, q, replica.Lookup[[]*api.NodeView]{
		Keys: replica.StaticKeys(fsm.WatchKey{Table: fsm.TableNodes}),
		Get: func(snapshot *fsm.Snapshot) ([]*api.NodeView, error) {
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
func (s *Service) nodeView(snapshot *fsm.Snapshot, n *api.Node) *api.NodeView {
	v := &api.NodeView{Node: *n, State: n.State(), EdgeAllowed: snapshot.EdgeAllowed(n.ID)}
	v.StatusReason = wording.PlainReason(n.StatusReason)
	v.Held, v.Allocations, v.Running = snapshot.NodeHeld(n.ID)
	if n.EngineDown() {
		for row := range snapshot.NodeRows(n.ID) {
			if row.Unknown() && row.Health != api.HealthHealthy { // as in api.JobSummary.Answering
				v.Running--
			}
		}
	}
	v.DeviceUse = snapshot.NodeDevices(n.ID)
	if len(n.Volumes) > 0 {
		v.VolumeUse = snapshot.NodeVolumes(n.ID)
	}
	l := s.replica.Leadership()
	if l != nil {
		c := s.dispatcher.Directory(l).Contact(n.ID, time.Now())
		v.Load = s.dispatcher.Directory(l).Load(n.ID)
		v.LastContact, v.Connected = c.LastSeen, c.Connected
	}
	v.Problems = wording.NodeProblems(n, wording.NodeFacts{Disconnected: l != nil && !v.Connected})
	if len(v.Problems) > 0 {
		v.Attributes = maps.Clone(n.Attributes)
		for name, value := range v.Attributes {
			v.Attributes[name] = wording.Attribute(value)
		}
	}
	return v
}

// nodeKeys returns a lookup.keys function for queries about the given node.
func (s *Service) nodeKeys(id string, tables ...fsm.Table) func(*fsm.Snapshot) ([]fsm.WatchKey, error) {
	return func(snapshot *fsm.Snapshot) ([]fsm.WatchKey, error) {
		n, err := s.dispatcher.FindNode(snapshot, id)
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
func (s *Service) Node(ctx context.Context, id string, q api.Query) (*api.NodeView, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, q, replica.Lookup[*api.NodeView]{
		Keys: s.nodeKeys(id, fsm.TableNodes, fsm.TableNodeAllocations),
		Get: func(snapshot *fsm.Snapshot) (*api.NodeView, error) {
			n, err := s.dispatcher.FindNode(snapshot, id)
			if err != nil {
				return nil, err
			}
			return filterNode(api.PermissionsFrom(ctx), s.nodeView(snapshot, n)), nil
		},
	})
}

// NodeAllocations implements api.Nodes.
func (s *Service) NodeAllocations(ctx context.Context, id string,
	q api.Query) ([]*api.Allocation, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, q, replica.Lookup[[]*api.Allocation]{
		Keys: s.nodeKeys(id, fsm.TableNodeAllocations),
		Get: func(snapshot *fsm.Snapshot) ([]*api.Allocation, error) {
			n, err := s.dispatcher.FindNode(snapshot, id)
			if err != nil {
				return nil, err
			}
			return view.AllocationPage(snapshot,
				view.VisibleRows(api.PermissionsFrom(ctx), snapshot.NodeRows(n.ID)), q)
		},
	})
}

// SetNodeEligibility implements api.Nodes.
func (s *Service) SetNodeEligibility(_ context.Context, id string, r api.EligibilityRequest,
	w api.WriteMeta) (*api.NodeView, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	return s.writeNode(id, w, func(node string) fsm.Body {
		return &fsm.SetEligibility{Node: node, Ineligible: !r.Eligible, Reason: r.Reason}
	})
}

// ReleaseWriteLocks implements api.Nodes.
func (s *Service) ReleaseWriteLocks(_ context.Context, id string, w api.WriteMeta) error {
	if err := s.replica.CheckWrite(w); err != nil {
		return err
	}
	w = auditlog.About(w, s.replica.Snapshot().NodeName(id), auditlog.Fields("id", id))
	_, err := s.replica.Apply(&fsm.ReleaseWriteLocks{Node: id}, replica.UserOrigin(w))
	return err
}

// RemoveNode implements api.Nodes.
func (s *Service) RemoveNode(_ context.Context, id string, r api.NodeRemoval, w api.WriteMeta) (*api.NodeView, error) {
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	snapshot := s.replica.Snapshot()
	n, err := s.dispatcher.FindNodeToRemove(snapshot, id, r.Force)
	if api.CodeOf(err) == api.CodeNotFound {
		// The node may have changed its name, or may have been offline for so long that only its member key remains in
		// the state.
		if m, keyErr := s.membership.FindMemberKey(api.RoleClient, id); keyErr == nil {
			n, err = snapshot.Node(m.ID), nil
			if n == nil {
				gone := api.Node{ID: m.ID, Name: m.Name, Status: api.NodeDown}
				return &api.NodeView{Node: gone}, s.membership.RevokeMember(m.ID, w)
			}
		}
	}
	if err != nil {
		return nil, err
	}
	w = auditlog.About(w, n.Name, auditlog.Fields("id", n.ID))
	if _, err := s.replica.Apply(&fsm.RemoveNode{Node: n.ID, Force: r.Force}, replica.UserOrigin(w)); err != nil {
		return nil, err
	}
	return s.nodeView(snapshot, n), nil
}

// writeNode commits a user-requested node update and returns the updated node.
func (s *Service) writeNode(id string, w api.WriteMeta, body func(node string) fsm.Body) (*api.NodeView, error) {
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	n, err := s.dispatcher.FindNode(s.replica.Snapshot(), id)
	if err != nil {
		return nil, err
	}
	if _, err := s.replica.Apply(body(n.ID), replica.UserOrigin(auditlog.About(w, n.Name, ""))); err != nil {
		return nil, err
	}
	snapshot := s.replica.Snapshot()
	n = snapshot.Node(n.ID)
	if n == nil {
		return nil, api.Errorf(api.CodeNotFound, "node %s no longer exists", id)
	}
	return s.nodeView(snapshot, n), nil
}

// RenameNode implements api.Nodes.
func (s *Service) RenameNode(_ context.Context, id string, r api.NodeRename, w api.WriteMeta) (*api.NodeView, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	return s.writeNode(id, w, func(node string) fsm.Body { return &fsm.RenameNode{Node: node, Name: r.Name} })
}

func filterNode(p *api.Permissions, v *api.NodeView) *api.NodeView {
	if p.SeesAll() {
		return v
	}
	v.Volumes = slices.DeleteFunc(slices.Clone(v.Volumes),
		func(v api.NodeVolume) bool { return !view.SeesVolume(p, &v) })
	v.SpecialFiles = nil
	v.Standbys = nil
	v.Installation = ""
	v.Trash = view.FilterTrash(p, v.Trash)
	hidden := func(name string) bool { return v.Volume(name) == nil }
	v.MovingVolumes = slices.DeleteFunc(slices.Clone(v.MovingVolumes), hidden)
	v.OutdatedVolumes = slices.DeleteFunc(slices.Clone(v.OutdatedVolumes), hidden)
	use := map[string]api.VolumeUsers{}
	for name, users := range v.VolumeUse {
		if v.Volume(name) != nil {
			use[name] = users
		}
	}
	v.VolumeUse = use
	for i := range v.Volumes {
		v.Volumes[i].Namespaces = view.FilterNamespaces(p, v.Volumes[i].Namespaces)
		v.Volumes[i].Label = view.FilterLabel(p, v.Volumes[i].Label)
	}
	v.SharedDirectories = slices.DeleteFunc(slices.Clone(v.SharedDirectories),
		func(d api.SharedDirectory) bool { return !view.SeesAnyOf(p, d.Namespaces) })
	for i, d := range v.SharedDirectories {
		v.SharedDirectories[i].Namespaces = view.FilterNamespaces(p, d.Namespaces)
	}
	v.Access.Sandbox = view.FilterNamespaces(p, v.Access.Sandbox)
	v.Access.RawExec = view.FilterNamespaces(p, v.Access.RawExec)
	v.Access.Host = view.FilterNamespaces(p, v.Access.Host)
	registries := v.Access.Registries
	v.Access.Registries = nil
	for _, r := range registries {
		if view.SeesAnyOf(p, r.Namespaces) {
			r.Namespaces = view.FilterNamespaces(p, r.Namespaces)
			v.Access.Registries = append(v.Access.Registries, r)
		}
	}
	return v
}
