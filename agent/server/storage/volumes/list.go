package volumes

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/api"
	"cube/fsm"
)

// ListVolumes implements api.Volumes.
func (s *Service) ListVolumes(ctx context.Context, q api.Query) ([]*api.VolumeView, api.ReadMeta, error) {
	p := api.PermissionsFrom(ctx)
	return replica.Read(ctx, s.replica, q, replica.Lookup[[]*api.VolumeView]{
		Keys: replica.StaticKeys(fsm.WatchKey{Table: fsm.TableNodes}, fsm.WatchKey{Table: fsm.TableAllocations},
			fsm.WatchKey{Table: fsm.TableVolumes}),
		Get: func(snapshot *fsm.Snapshot) ([]*api.VolumeView, error) {
			all := listViews(p, snapshot, q.Prefix)
			isHidden := func(b api.VolumeBinding) bool { return !p.Sees(b.Job) }
			for _, v := range all {
				if !slices.ContainsFunc(v.Bindings, isHidden) {
					v.Backups = view.FilterVolumeBackups(p, snapshot.VolumeBackups(v.NodeID, v.Name))
					v.LastBackup = api.LastBackupOf(v.Backups)
					v.BackupFault, _ = api.WorstBackupFault(v.Backups, s.replica.Time())
					v.Rehearsals = view.FilterRehearsals(p, snapshot.Rehearsals(v.NodeID, v.Name))
					v.Standby = s.StandbyStatus(snapshot, snapshot.VolumeAt(v.NodeID, v.Name))
				}
			}
			return filterVolumes(p, all), nil
		},
	})
}

// listViews returns the volumes that the caller can see and whose names start with prefix, sorted by name and node.
func listViews(p *api.Permissions, s *fsm.Snapshot, prefix string) []*api.VolumeView {
	all := viewSet{}
	for n := range s.Nodes() {
		all.addNode(s, n)
	}
	for _, b := range s.AllVolumeBindings() {
		v := all.getOrAdd(cmp.Or(s.Node(b.NodeID), &api.Node{ID: b.NodeID, Name: b.NodeName}), b.Volume)
		v.Label = b.Label
		v.State = cmp.Or(v.State, b.State)
		v.Bindings = append(v.Bindings, b)
	}
	for n := range s.Nodes() {
		all.addTrash(p, s, n)
	}
	out := []*api.VolumeView{}
	for _, v := range all {
		if strings.HasPrefix(v.Name, prefix) && seesVolumeView(p, v) {
			v.Move = lockingMove(s, v.NodeID, v.Name)
			out = append(out, v)
		}
	}
	slices.SortFunc(out, func(a, b *api.VolumeView) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.NodeName, b.NodeName), cmp.Compare(a.NodeID, b.NodeID))
	})
	return out
}

// viewSet collects what is known about each name on each node.
type viewSet map[fsm.VolumeKey]*api.VolumeView

// getOrAdd returns the view of a node's volume. A new view is Gone unless addNode finds the volume.
func (all viewSet) getOrAdd(n *api.Node, name string) *api.VolumeView {
	key := fsm.VolumeKey{NodeID: n.ID, Volume: name}
	if all[key] == nil {
		all[key] = &api.VolumeView{NodeVolume: api.NodeVolume{Name: name}, NodeID: n.ID, NodeName: n.Name,
			NodeStatus: n.Status, Gone: true}
	}
	return all[key]
}

// addNode adds the volumes that a node reports, and those that its instances still use.
func (all viewSet) addNode(s *fsm.Snapshot, n *api.Node) {
	for _, reported := range n.Volumes {
		row, _ := s.VolumeOfCopy(n.ID, reported.Name, reported.ID)
		v := all.getOrAdd(n, reported.Name)
		v.NodeVolume = reported
		v.Gone = false
		v.Label = cmp.Or(row.VolumeLabel, v.Label)
		v.Problem = view.CopyProblem(s, n, &v.NodeVolume)
	}
	if len(s.NodeVolumes(n.ID)) == 0 {
		return
	}
	users := view.Allocations(s, s.NodeRows(n.ID))
	users = slices.DeleteFunc(users, func(a *api.Allocation) bool { return a.Phase.Terminal() })
	slices.SortFunc(users, func(a, b *api.Allocation) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	for _, a := range users {
		for _, r := range api.VolumeClaims(a.Volumes) {
			v := all.getOrAdd(n, r.Source)
			v.Hold.Add(r.Access)
			v.Claims = append(v.Claims, api.VolumeClaim{Allocation: a.ID, Name: a.Name, Job: a.Job,
				Access: r.Access, Phase: a.Phase, Desired: a.Desired})
		}
	}
}

// addTrash adds the copies that the caller can see. It comes last, because a deleted volume takes its label from them.
func (all viewSet) addTrash(p *api.Permissions, s *fsm.Snapshot, n *api.Node) {
	for _, t := range n.Trash {
		if !p.SeesAll() && !view.SeesAnyOf(p, t.Namespaces) {
			continue
		}
		v := all.getOrAdd(n, t.Volume)
		if v.Deleted() && len(v.Trash) == 0 {
			row, state := s.VolumeOfCopy(n.ID, t.Volume, t.ID)
			v.Label = cmp.Or(row.VolumeLabel, t.Label)
			v.State = state
		}
		v.Trash = append(v.Trash, t)
	}
}

// viewOn returns a volume without its bindings, trash and move, or nil if the node neither has nor uses it.
func viewOn(s *fsm.Snapshot, node, name string) *api.VolumeView {
	all := viewSet{}
	if n := s.Node(node); n != nil {
		all.addNode(s, n)
	}
	return all[fsm.VolumeKey{NodeID: node, Volume: name}]
}

// viewsNamed returns the views of one name.
func viewsNamed(p *api.Permissions, s *fsm.Snapshot, name string) []*api.VolumeView {
	return slices.DeleteFunc(listViews(p, s, name), func(v *api.VolumeView) bool { return v.Name != name })
}

// findView looks up a volume by name, which must be unambiguous. If node is non-nil, only that node is searched.
func findView(p *api.Permissions, s *fsm.Snapshot, name string, node *api.Node) (*api.VolumeView, error) {
	found := slices.DeleteFunc(viewsNamed(p, s, name), func(v *api.VolumeView) bool {
		onOtherNode := node != nil && v.NodeID != node.ID
		return v.Gone || onOtherNode
	})
	if len(found) == 0 && node != nil {
		return nil, api.Errorf(api.CodeNotFound, "node %s has no volume %.80q", node.Name, name)
	}
	return onlyView(found, name, "-node")
}

// preferBound returns the copies that slots are bound to, or all if there are none.
func preferBound(all []*api.VolumeView) []*api.VolumeView {
	bound := slices.DeleteFunc(slices.Clone(all), func(v *api.VolumeView) bool { return len(v.Bindings) == 0 })
	if len(bound) == 0 {
		return all
	}
	return bound
}

// onlyView returns the one view that a command can mean. If there are several, it names the flag that selects a node.
func onlyView(found []*api.VolumeView, name, flag string) (*api.VolumeView, error) {
	switch len(found) {
	case 0:
		return nil, api.Errorf(api.CodeNotFound, "volume %.80q not found", name)
	case 1:
		return found[0], nil
	}
	namesDiffer := slices.ContainsFunc(found, func(v *api.VolumeView) bool { return v.NodeName != found[0].NodeName })
	if !namesDiffer {
		var ids []string
		for _, v := range found {
			ids = append(ids, fmt.Sprintf("%.8s", v.NodeID))
		}
		return nil, api.Errorf(api.CodeAmbiguous, "%d nodes named %s have a volume %s: use %s with the ID %s. See 'cube node status'",
			len(found), found[0].NodeName, name, flag, strings.Join(ids, " or "))
	}
	return nil, api.Errorf(api.CodeAmbiguous, "%d nodes have a volume %s: use %s to select one. See 'cube volume status %[2]s'", len(found), name, flag)
}

// StandbysOf returns api.JobStatus.Standbys.
func (s *Service) StandbysOf(snapshot *fsm.Snapshot, j *api.Job) (all []api.StandbyStatus) {
	if !j.FailsOver() {
		return nil
	}
	for b := range snapshot.VolumeBindings(j.Name, "") {
		status := s.StandbyStatus(snapshot, snapshot.VolumeAt(b.NodeID, b.Volume))
		if status.Volume != "" && !b.Borrowed && !slices.Contains(all, status) {
			all = append(all, status)
		}
	}
	return all
}
