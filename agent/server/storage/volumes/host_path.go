package volumes

import (
	"context"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// releaseHostPath is ReleaseVolume for a host path. The result names the node and the slots.
func (s *Service) releaseHostPath(ctx context.Context, path string, on api.VolumeLocation,
	w api.WriteMeta) (*api.VolumeView, error) {
	if err := api.PermissionsFrom(ctx).Require(api.CapNode, api.AllNamespaces); err != nil {
		return nil, err
	}
	snapshot := s.replica.Snapshot()
	v := &api.VolumeView{NodeVolume: api.NodeVolume{Name: path, Path: path}}
	for _, b := range snapshot.AllHostBindings() {
		if b.Source != path || !on.Matches(b.NodeID, b.NodeName) {
			continue
		}
		if v.NodeID != "" && v.NodeID != b.NodeID {
			return nil, api.Errorf(api.CodeAmbiguous, "instances have written to %s on several nodes, such as %s (%.8s) and %s (%.8s): use -node to select one", path, v.NodeName, v.NodeID, b.NodeName, b.NodeID)
		}
		v.NodeID, v.NodeName = b.NodeID, b.NodeName
		v.Bindings = append(v.Bindings, api.VolumeBinding{Job: b.Job, Task: b.Task, Slot: b.Slot, Volume: path,
			NodeID: b.NodeID, NodeName: b.NodeName})
	}
	if v.NodeID == "" {
		return nil, api.Errorf(api.CodeNotFound, "no instance is bound to the host path %.200q there: check the path and the node", path)
	}
	if n := snapshot.Node(v.NodeID); n != nil {
		v.NodeStatus = n.Status
	}
	w = auditlog.About(w, path, auditlog.Fields("node", v.NodeName))
	if _, err := s.replica.Apply(&fsm.ReleaseHostPath{Node: v.NodeID, Path: path}, replica.UserOrigin(w)); err != nil {
		return nil, err
	}
	return v, nil
}

// OtherWriters tells a new job who else may write to its host paths. It names nothing from other namespaces.
func OtherWriters(s *fsm.Snapshot, j *api.Job) (notices []api.Problem) {
	if s.Job(j.Name) != nil {
		return nil
	}
	for _, t := range j.Tasks {
		for _, p := range j.BoundHostPaths(t, nil) {
			for _, b := range s.AllHostBindings() {
				if b.Source != p.Source || b.Unused {
					continue
				}
				if b.Job != j.Name && api.NamespaceOf(b.Job) == j.Namespace() {
					notices = append(notices, wording.WritesBeside(j.Name, &b))
				}
			}
			if name := sharedDirectoryContaining(s, j, p.Source); name != "" {
				notices = append(notices, wording.UnlockedDirectory(j.Name, p.Source, name))
			}
		}
	}
	return notices
}

// sharedDirectoryContaining returns a shared directory that the job could mount and that has the path, or "".
func sharedDirectoryContaining(s *fsm.Snapshot, j *api.Job, path string) string {
	for n := range s.Nodes() {
		for _, d := range n.SharedDirectories {
			if api.PathWithin(path, d.Path) && d.Namespaces.Allows(j.Namespace()) {
				return d.Name
			}
		}
	}
	return ""
}
