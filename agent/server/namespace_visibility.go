package server

import (
	"iter"
	"slices"

	"cube/api"
)

// Nodes are shared by all namespaces. The functions in this file remove the jobs, instances and volumes of other
// namespaces from responses about nodes. Totals, such as a node's reserved memory, are not filtered.

func visibleRows(p *api.Permissions, rows iter.Seq[api.AllocationRow]) iter.Seq[api.AllocationRow] {
	if p.SeesAll() {
		return rows
	}
	return func(yield func(api.AllocationRow) bool) {
		for row := range rows {
			if p.Sees(row.Job) && !yield(row) {
				return
			}
		}
	}
}

func filterNode(p *api.Permissions, v *api.NodeView) *api.NodeView {
	if p.SeesAll() {
		return v
	}
	v.Volumes = slices.DeleteFunc(slices.Clone(v.Volumes), func(v api.NodeVolume) bool { return !seesVolume(p, &v) })
	v.MovingVolumes = slices.DeleteFunc(slices.Clone(v.MovingVolumes),
		func(name string) bool { return v.Volume(name) == nil })
	use := map[string]api.VolumeUsers{}
	for name, users := range v.VolumeUse {
		if v.Volume(name) != nil {
			use[name] = users
		}
	}
	v.VolumeUse = use
	for i := range v.Volumes {
		v.Volumes[i].Namespaces = filterNamespaces(p, v.Volumes[i].Namespaces)
	}
	v.Access.RawExec = filterNamespaces(p, v.Access.RawExec)
	registries := v.Access.Registries
	v.Access.Registries = nil
	for _, r := range registries {
		if seesAnyOf(p, r.Namespaces) {
			r.Namespaces = filterNamespaces(p, r.Namespaces)
			v.Access.Registries = append(v.Access.Registries, r)
		}
	}
	return v
}

func seesAnyOf(p *api.Permissions, list api.NamespaceList) bool {
	return p.SeesAll() || slices.ContainsFunc(p.Grants, func(g api.Grant) bool { return list.Allows(g.Namespace) })
}

// filterNamespaces hides the namespaces that the caller cannot see. It replaces names instead of removing them, because
// an empty list means the default namespace.
func filterNamespaces(p *api.Permissions, list api.NamespaceList) api.NamespaceList {
	list = slices.Clone(list)
	for i, namespace := range list {
		if namespace != "*" && !p.Allows(api.CapRead, namespace) {
			list[i] = api.HiddenName
		}
	}
	return slices.Compact(list)
}

func filterDrain(p *api.Permissions, d *api.DrainStatus) *api.DrainStatus {
	for i, left := range d.Left {
		if !p.Sees(left.Name) {
			d.Left[i] = api.DrainingInstance{Name: api.HiddenName, Desired: left.Desired, Phase: left.Phase,
				Waits: "waiting for instances in other namespaces"}
		}
	}
	d.Volumes = visibleMoves(p, d.Volumes)
	return d
}

func visibleMoves(p *api.Permissions, moves []*api.VolumeMove) (out []*api.VolumeMove) {
	for _, m := range moves {
		if seesVolume(p, &m.Volume) {
			out = append(out, filterMove(p, m))
		}
	}
	return out
}

func filterMove(p *api.Permissions, m *api.VolumeMove) *api.VolumeMove {
	view := *m
	view.Volume.Namespaces = filterNamespaces(p, m.Volume.Namespaces)
	return &view
}

func filterVolumes(p *api.Permissions, volumes []*api.VolumeView) []*api.VolumeView {
	for _, v := range volumes {
		v.Namespaces = filterNamespaces(p, v.Namespaces)
		if v.Move != nil {
			v.Move = filterMove(p, v.Move)
		}
		v.Claims = slices.DeleteFunc(v.Claims, func(c api.VolumeClaim) bool { return !p.Sees(c.Job) })
		v.Bindings = slices.DeleteFunc(v.Bindings, func(b api.VolumeBinding) bool { return !p.Sees(b.Job) })
	}
	return volumes
}

func filterNodeLoss(p *api.Permissions, shared *api.NodeLossCheck) *api.NodeLossCheck {
	check := new(*shared)
	check.Critical = slices.Clone(check.Critical)
	for i := range check.Critical {
		if loss := &check.Critical[i]; !p.Sees(loss.Instance) {
			loss.Instance = api.HiddenName
			loss.Lacks = api.Filter{}
		}
	}
	return check
}

func seesEvent(p *api.Permissions, e *api.Event) bool {
	switch {
	case p.SeesAll():
		return true
	case e.Job != "":
		return p.Sees(e.Job)
	}
	return e.Type.Topic() == api.TopicNode &&
		!api.HasReason(e.Detail, api.ReasonVolumeAdded, api.ReasonVolumeChanged, api.ReasonVolumeRemoved)
}
