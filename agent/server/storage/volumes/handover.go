package volumes

import (
	"context"
	"slices"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/replica"
	"cube/agent/server/security/access"
	"cube/api"
	"cube/fsm"
)

// HandOverVolume implements api.Volumes.
func (s *Service) HandOverVolume(ctx context.Context, name string, r api.VolumeHandover,
	w api.WriteMeta) (*api.VolumeView, error) {
	if err := api.CheckName(api.ShortName(r.To)); err != nil {
		return nil, api.Errorf(api.CodeInvalid, "job name %.80q %w", r.To, err)
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	p, snapshot := api.PermissionsFrom(ctx), s.replica.Snapshot()
	on := api.VolumeLocation{Node: r.Node}
	views := viewsNamed(p, snapshot, name)
	if len(views) == 1 { // A caller who lacks the role should hear that first.
		if err := authorizeVolume(p, api.CapRun, views[0]); err != nil {
			return nil, err
		}
	}
	v, err := findOwned(views, name, on)
	if err != nil {
		return nil, err
	}
	namespace := api.NamespaceOf(v.Label.Owner)
	c := &fsm.HandOverVolume{From: v.Label.Owner, Source: v.Label.Source, Kind: v.Label.Kind,
		To: api.ResolveName(namespace, r.To)}
	if err := authorizeHandover(p, snapshot, c); err != nil {
		return nil, err
	}
	if api.NamespaceOf(c.To) != namespace {
		return nil, api.Errorf(api.CodeInvalid, "volume %s can't leave namespace %s: use 'cube volume import' with a copy of its files", name, namespace)
	}
	if c.From != c.To { // Otherwise, this may be a retry.
		w = auditlog.About(w, name, auditlog.Fields("from", c.From, "to", c.To))
		if _, err := s.replica.Apply(c, replica.UserOrigin(w)); err != nil {
			return nil, err
		}
	}
	views = viewsNamed(p, s.replica.Snapshot(), name)
	return findOwned(filterVolumes(p, views), name, on)
}

// findOwned returns one of the volumes of a name, if they all have the same owner.
func findOwned(views []*api.VolumeView, name string, on api.VolumeLocation) (*api.VolumeView, error) {
	found := slices.DeleteFunc(views, func(v *api.VolumeView) bool {
		return v.Label.Owner == "" || !on.Matches(v.NodeID, v.NodeName)
	})
	found = preferBound(found) // Old copies may have old labels.
	switch {
	case len(found) == 0:
		return nil, api.Errorf(api.CodeNotFound, "no job has a volume %.80q: see 'cube volume list'", name)
	case found[0].Label.Kind == api.VolumePerNode:
		return nil, api.Errorf(api.CodeInvalid, "volume %s belongs to a job for every node: use 'cube volume import' on each", name)
	case slices.ContainsFunc(found, func(v *api.VolumeView) bool { return v.Label.Owner != found[0].Label.Owner }):
		return nil, api.Errorf(api.CodeAmbiguous, "several jobs have a volume %s: use -node to select one. See 'cube volume status %[1]s'", name)
	}
	return found[0], nil
}

// authorizeHandover checks each volume that goes along, and both jobs.
func authorizeHandover(p *api.Permissions, snapshot *fsm.Snapshot, c *fsm.HandOverVolume) error {
	for _, v := range listViews(p, snapshot, "") {
		if v.Label.Owner != c.From || v.Label.Source != c.Source || v.Label.Kind != c.Kind {
			continue
		}
		if err := authorizeVolume(p, api.CapRun, v); err != nil {
			return err
		}
	}
	for _, name := range []string{c.From, c.To} {
		if err := p.RequireFor(api.CapRun, name); err != nil {
			return err
		}
		if err := access.CheckFilesFor(p, snapshot, name); err != nil {
			return err
		}
	}
	return nil
}
