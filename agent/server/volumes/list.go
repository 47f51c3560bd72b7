package volumes

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"

	"cube/agent/server/replica"
	"cube/agent/server/view"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/rpc"
)

// catalog implements the operations for listing, creating and deleting volumes. Each node is the source of truth for
// its own volumes, and the replicated state only mirrors what the nodes report. A new volume therefore can't be used
// until its node has registered it.
type catalog struct {
	snapshot func() *fsm.Snapshot
	// watch returns a channel that is closed the next time the key changes.
	watch  func(fsm.WatchKey) <-chan struct{}
	worker func(node string) (rpc.Worker, error)
	// allocations returns a node's non-terminal allocations.
	allocations func(s *fsm.Snapshot, node string) []*api.Allocation
}

func (s *Service) catalog() *catalog {
	return &catalog{
		snapshot: s.replica.Snapshot,
		watch:    s.replica.Watch,
		worker:   s.dispatcher.WorkerOf,
		allocations: func(snapshot *fsm.Snapshot, node string) []*api.Allocation {
			if len(snapshot.NodeVolumes(node)) == 0 {
				return nil
			}
			return slices.DeleteFunc(view.Allocations(snapshot, snapshot.NodeRows(node, 0)),
				func(a *api.Allocation) bool {
					return a.Phase.Terminal()
				})
		},
	}
}

// ListVolumes implements api.Volumes.
func (s *Service) ListVolumes(ctx context.Context, q api.Query) ([]*api.VolumeView, api.ReadMeta, error) {
	p := api.PermissionsFrom(ctx)
	return replica.Read(ctx, s.replica, q, replica.Lookup[[]*api.VolumeView]{
		Keys: replica.StaticKeys(fsm.WatchKey{Table: fsm.TableNodes}, fsm.WatchKey{Table: fsm.TableAllocations},
			fsm.WatchKey{Table: fsm.TableVolumes}),
		Get: func(snapshot *fsm.Snapshot) ([]*api.VolumeView, error) {
			all := s.catalog().list(p, snapshot, q.Prefix)
			for _, v := range all {
				if !slices.ContainsFunc(v.Bindings, func(b api.VolumeBinding) bool { return !p.Sees(b.Job) }) {
					v.Backups = view.FilterVolumeBackups(p, snapshot.VolumeBackups(v.NodeID, v.Name))
					v.BackupFault, _ = api.WorstBackupFault(v.Backups, s.replica.Time())
					v.Rehearsal = snapshot.LastRehearsal(v.NodeID, v.Name)
				}
			}
			return filterVolumes(p, all), nil
		},
	})
}

// list returns the volumes that the caller can see and whose names start with prefix, sorted by name and node.
func (c *catalog) list(p *api.Permissions, s *fsm.Snapshot, prefix string) []*api.VolumeView {
	out := []*api.VolumeView{}
	for n := range s.Nodes() {
		for v := range c.ofNode(s, n) {
			if strings.HasPrefix(v.Name, prefix) {
				out = append(out, v)
			}
		}
	}
	out = withTrash(p, s, withBindings(s, out, prefix), prefix)
	out = slices.DeleteFunc(out, func(v *api.VolumeView) bool { return !seesVolumeView(p, v) })
	slices.SortFunc(out, func(a, b *api.VolumeView) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.NodeName, b.NodeName), cmp.Compare(a.NodeID, b.NodeID))
	})
	return out
}

// withBindings adds binding and move information to the given volumes. It also appends volumes that appear only in a
// binding, such as those on a removed node.
func withBindings(s *fsm.Snapshot, views []*api.VolumeView, prefix string) []*api.VolumeView {
	type key struct{ node, volume string }
	byKey := map[key]*api.VolumeView{}
	for _, v := range views {
		v.Replaced = slices.Contains(s.Node(v.NodeID).ReplacedVolumes, v.Name)
		if !v.Gone {
			row, state := s.VolumeOfCopy(v.NodeID, v.Name, v.ID)
			v.Label = cmp.Or(row.VolumeLabel, v.Label)
			v.State = state
			v.Problem = view.CopyProblem(s, s.Node(v.NodeID), &v.NodeVolume)
		}
		byKey[key{v.NodeID, v.Name}] = v
		v.Move = lockingMove(s, v.NodeID, v.Name)
	}
	for _, b := range s.AllVolumeBindings() {
		if !strings.HasPrefix(b.Volume, prefix) {
			continue
		}
		v := byKey[key{b.NodeID, b.Volume}]
		if v == nil {
			v = &api.VolumeView{NodeVolume: api.NodeVolume{Name: b.Volume}, NodeID: b.NodeID, NodeName: b.NodeName,
				Gone: true}
			if n := s.Node(b.NodeID); n != nil {
				v.NodeStatus = n.Status
			}
			byKey[key{b.NodeID, b.Volume}] = v
			views = append(views, v)
		}
		v.Label = b.Label
		v.State = cmp.Or(v.State, b.State)
		v.Bindings = append(v.Bindings, b)
	}
	return views
}

// withTrash adds the copies that the caller can see to their volumes, and appends those that were deleted.
func withTrash(p *api.Permissions, s *fsm.Snapshot, views []*api.VolumeView, prefix string) []*api.VolumeView {
	for n := range s.Nodes() {
		for _, t := range n.Trash {
			if !strings.HasPrefix(t.Volume, prefix) || (!p.SeesAll() && !view.SeesAnyOf(p, t.Namespaces)) {
				continue
			}
			i := slices.IndexFunc(views, func(v *api.VolumeView) bool { return v.NodeID == n.ID && v.Name == t.Volume })
			if i < 0 {
				i = len(views)
				views = append(views, &api.VolumeView{NodeVolume: api.NodeVolume{Name: t.Volume}, NodeID: n.ID,
					NodeName: n.Name, NodeStatus: n.Status, Gone: true, Move: lockingMove(s, n.ID, t.Volume)})
				row, state := s.VolumeOfCopy(n.ID, t.Volume, t.ID)
				views[i].Label = cmp.Or(row.VolumeLabel, t.Label)
				views[i].State = state
			}
			views[i].Trash = append(views[i].Trash, t)
		}
	}
	return views
}

// ofNode yields each volume on n along with the allocations that use it. This includes volumes that are still in use
// but no longer advertised by the node.
func (c *catalog) ofNode(s *fsm.Snapshot, n *api.Node) iter.Seq[*api.VolumeView] {
	return func(yield func(*api.VolumeView) bool) {
		views := make([]*api.VolumeView, 0, len(n.Volumes))
		byName := map[string]*api.VolumeView{}
		add := func(v api.NodeVolume, gone bool) {
			byName[v.Name] = &api.VolumeView{NodeVolume: v, NodeID: n.ID, NodeName: n.Name, NodeStatus: n.Status,
				Gone: gone}
			views = append(views, byName[v.Name])
		}
		for _, v := range n.Volumes {
			add(v, false)
		}
		for _, a := range c.allocations(s, n.ID) {
			for _, r := range api.VolumeClaims(a.Volumes) {
				if byName[r.Source] == nil {
					add(api.NodeVolume{Name: r.Source}, true)
				}
				v := byName[r.Source]
				v.Hold.Add(r.Access)
				v.Claims = append(v.Claims, api.VolumeClaim{Allocation: a.ID, Name: a.Name, Job: a.Job,
					Access: r.Access, Phase: a.Phase, Desired: a.Desired})
			}
		}
		for _, v := range views {
			slices.SortStableFunc(v.Claims, func(a, b api.VolumeClaim) int {
				return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Allocation, b.Allocation))
			})
			if !yield(v) {
				return
			}
		}
	}
}

// get returns the named volume on the given node, or nil if it doesn't exist.
func (c *catalog) get(s *fsm.Snapshot, node, name string) *api.VolumeView {
	if n := s.Node(node); n != nil {
		for v := range c.ofNode(s, n) {
			if v.Name == name {
				return v
			}
		}
	}
	return nil
}

// find looks up a volume by name, which must be unambiguous. If node is non-nil, only that node is searched.
func (c *catalog) find(p *api.Permissions, s *fsm.Snapshot, name string, node *api.Node) (*api.VolumeView, error) {
	found := slices.DeleteFunc(c.list(p, s, name), func(v *api.VolumeView) bool {
		return v.Name != name || v.Gone || (node != nil && v.NodeID != node.ID)
	})
	switch {
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		var on []string
		for _, v := range found[:min(len(found), 5)] {
			on = append(on, v.NodeName)
		}
		return nil, api.Errorf(api.CodeAmbiguous,
			"%d nodes have a volume named %s, including %s: use -node to select a node",
			len(found), name, strings.Join(on, ", "))
	case node != nil:
		return nil, api.Errorf(api.CodeNotFound, "node %s has no volume %.80q", node.Name, name)
	}
	return nil, api.Errorf(api.CodeNotFound, "volume %.80q not found", name)
}
