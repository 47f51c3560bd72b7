package command

import (
	"context"
	"slices"

	"cube/api"
)

func newVolumeList(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "volume list", namespaced: true,
		synopsis: "List volumes on all nodes",
		description: `
Lists volumes on all nodes, with their owner, their approximate size and the age of their last good backup. The list
ends with the trash: data that was deleted or replaced.`,
		example: "$ cube volume list",
		flags:   read.declare,
		run: readAndShow(&read, "listing volumes", func(ctx context.Context, s *session, c api.Cluster,
			_ []string) ([]*api.VolumeView, error) {
			all, err := queryList(ctx, s, &read, c, api.CapRead, c.ListVolumes)
			return slices.DeleteFunc(all, func(v *api.VolumeView) bool {
				return s.general.namespace != "" && !usableIn(v, s.general.namespace)
			}), err
		}, printVolumes),
	}
}

func printVolumes(s *session, f format, all []*api.VolumeView) {
	defer printTrash(s, f, all)
	all = slices.DeleteFunc(slices.Clone(all), (*api.VolumeView).Deleted)
	if len(all) == 0 {
		s.print("No volumes. Cube creates one when you run a task that has a volume block\n")
		return
	}
	t := newTable("Name", "Node", "Job", "Access", "Size", "Backup", "Used By", "Source", "Path")
	if slices.ContainsFunc(all, func(v *api.VolumeView) bool { return v.Namespaces.String() != api.DefaultNamespace }) {
		t = newTable(append(t.header, "Namespaces")...)
	}
	t.noTruncate, t.optional = []string{"Name", "Node", "Size", "Backup"}, []string{"Path", "Source"}
	for _, v := range all {
		namespaces := v.Namespaces.String()
		if v.Gone {
			namespaces = ""
		}
		t.add(v.Name, volumeNode(v), v.Label.Owner, accessText(v), volumeSize(v), lastBackup(f, v), usedBy(v),
			volumeSource(v), v.Path, namespaces)
	}
	if slices.ContainsFunc(all, func(v *api.VolumeView) bool { return v.Rehearsal != nil }) {
		at := slices.Index(t.header, "Backup") + 1
		t.header = slices.Insert(t.header, at, "Rehearsal")
		t.noTruncate = append(t.noTruncate, "Rehearsal")
		for i, v := range all {
			t.rows[i] = slices.Insert(t.rows[i], at, lastRehearsal(f, v))
		}
	}
	s.printTable(f, t)
}
