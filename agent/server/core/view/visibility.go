package view

import (
	"iter"
	"slices"

	"cube/api"
	"cube/internal/model"
)

// Nodes are shared by all namespaces. The functions in this file remove the jobs, instances and volumes of other
// namespaces from responses about nodes. Totals, such as a node's reserved memory, are not filtered.

// VisibleRows leaves out the allocations that the caller may not see.
func VisibleRows(p *api.Permissions, rows iter.Seq[model.AllocationRow]) iter.Seq[model.AllocationRow] {
	if p.SeesAll() {
		return rows
	}
	return func(yield func(model.AllocationRow) bool) {
		for row := range rows {
			if p.Sees(row.Job) && !yield(row) {
				return
			}
		}
	}
}

// SeesAnyOf reports whether the caller has a role in one of the namespaces.
func SeesAnyOf(p *api.Permissions, list api.NamespaceList) bool {
	return p.SeesAll() || slices.ContainsFunc(p.Grants, func(g api.Grant) bool { return list.Reaches(g.Namespace) })
}

// FilterNamespaces hides the namespaces that the caller cannot see. It replaces names instead of removing them, because
// an empty list means the default namespace.
func FilterNamespaces(p *api.Permissions, list api.NamespaceList) api.NamespaceList {
	list = slices.Clone(list)
	for i, namespace := range list {
		if namespace != "*" && !p.Allows(api.CapRead, namespace) {
			list[i] = model.HiddenName
		}
	}
	return slices.Compact(list)
}

// VisibleMoves returns the moves of the volumes that the caller sees.
func VisibleMoves(p *api.Permissions, moves []*api.VolumeMove) (out []*api.VolumeMove) {
	for _, m := range moves {
		if SeesVolume(p, &m.Volume) {
			out = append(out, FilterMove(p, m))
		}
	}
	return out
}

// FilterLabel hides an owner that the caller cannot see. A node may offer a directory to several namespaces.
func FilterLabel(p *api.Permissions, l api.VolumeLabel) api.VolumeLabel {
	if l.Owner != "" && !p.Sees(l.Owner) {
		l.Owner = model.HiddenName
	}
	return l
}

// FilterMove returns a copy of m that only names the namespaces that the caller sees.
func FilterMove(p *api.Permissions, m *api.VolumeMove) *api.VolumeMove {
	view := *m
	view.Volume.Namespaces = FilterNamespaces(p, m.Volume.Namespaces)
	view.Volume.Label = FilterLabel(p, m.Volume.Label)
	return &view
}

// SeesVolume reports whether one of the caller's namespaces may use the volume.
func SeesVolume(p *api.Permissions, v *api.NodeVolume) bool { return SeesAnyOf(p, v.Namespaces) }
