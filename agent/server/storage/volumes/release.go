package volumes

import (
	"context"
	"path"
	"slices"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/model"
)

// ReleaseVolume implements api.Volumes.
func (s *Service) ReleaseVolume(ctx context.Context, name string, on api.VolumeLocation,
	w api.WriteMeta) (*api.VolumeView, error) {
	p := api.PermissionsFrom(ctx)
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	if path.IsAbs(name) {
		return s.releaseHostPath(ctx, path.Clean(name), on, w)
	}
	// Match the node against the volume's bindings rather than looking it up by name. The node may have been removed,
	// and another node may now have its name.
	found := slices.DeleteFunc(viewsNamed(p, s.replica.Snapshot(), name), func(v *api.VolumeView) bool {
		nothingToRelease := len(v.Bindings) == 0 && !needsRelease(v)
		return nothingToRelease || !on.Matches(v.NodeID, v.NodeName)
	})
	switch {
	case len(found) == 0 && on.Node != "":
		return nil, api.Errorf(api.CodeNotFound, "no instance is bound to volume %.80q on node %.80q", name, on.Node)
	case len(found) == 0:
		return nil, api.Errorf(api.CodeNotFound, "no instance is bound to volume %.80q", name)
	}
	v, err := onlyView(found, name, "-node")
	if err != nil {
		return nil, err
	}
	if err := authorizeVolume(p, api.CapRun, v); err != nil {
		return nil, err
	}
	if err := s.replica.Snapshot().CheckNotHeld(); err != nil {
		return nil, err
	}
	state := s.replica.Snapshot()
	works := s.dispatcher.Reaches(state.Node(v.NodeID))
	if works && v.State == api.CopyCurrent && !v.IsConfigured() && !state.IsFencedInPlace(v.NodeID, name) {
		return nil, api.Errorf(api.CodeConflict, "volume %s on node %s is not lost. To give it to another job, use 'cube volume handover'. To start empty, stop its job and use 'cube volume delete'", name, v.NodeName)
	}
	if !works && len(v.Bindings) == 0 { // Only the node has anything to change.
		return nil, api.Errorf(api.CodeConflict, "node %[1]s is not connected: see 'cube node status %[1]s'", v.NodeName)
	}
	w = auditlog.About(w, name, auditlog.Fields("node", v.NodeName))
	command := &fsm.ReleaseVolume{Node: v.NodeID, Volume: name}
	if _, err := s.replica.Apply(command, replica.UserOrigin(w)); err != nil {
		return nil, err
	}
	if !works {
		return v, nil
	}
	return v, s.catalog.renew(ctx, v)
}

// needsRelease reports whether a directory needs a release before a task can use it. A created copy is deleted instead.
func needsRelease(v *api.VolumeView) bool {
	if v.NodeStatus != api.NodeReady {
		return false
	}
	replacedHostVolume := v.State.IsSpare() && v.IsConfigured()
	return v.Emptied || replacedHostVolume
}

// renew makes a released directory usable again: as its volume's new home, or as the machine's own.
func (c *catalog) renew(ctx context.Context, v *api.VolumeView) error {
	createdAndIntact := !v.IsConfigured() && !v.Emptied
	if v.ID == "" || createdAndIntact {
		return nil
	}
	row := c.snapshot().VolumeAt(v.NodeID, v.Name)
	if row.CopyOnNode(v.NodeID, api.CopyCurrent) != nil {
		return nil
	}
	worker, err := c.worker(v.NodeID)
	if err != nil {
		return err
	}
	change := model.VolumeChange{Step: model.VolumeRenew, Name: v.Name, Copy: v.ID, Label: row.VolumeLabel}
	if !v.IsConfigured() {
		change.Label = v.Label
	}
	if _, err := worker.Volume(ctx, change); err != nil {
		return err
	}
	return c.await(ctx, v.NodeID, func(s *fsm.Snapshot) bool {
		now := viewOn(s, v.NodeID, v.Name)
		return now == nil || now.ID != v.ID
	})
}
