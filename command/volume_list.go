package command

import (
	"context"

	"cube/api"
)

func newVolumeList(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "volume list", max: 0,
		synopsis: "List volumes on all nodes",
		description: `
Lists volumes on all nodes. Volumes with the same name on different nodes do not share data.`,
		example: "$ cube volume list",
		flags:   read.declare,
		run: readAndShow(&read, "listing volumes", func(ctx context.Context, s *session, c api.Cluster,
			_ []string) ([]*api.VolumeView, error) {
			return query(ctx, s, &read, c.ListVolumes)
		}, printVolumes),
	}
}

func printVolumes(s *session, f format, all []*api.VolumeView) {
	if len(all) == 0 {
		s.print("No volumes. To create one: cube volume create -node <node> <name>\n")
		return
	}
	t := newTable("Name", "Node", "Access", "Empty", "Used By", "Source", "Path")
	t.noTruncate, t.optional = []string{"Name", "Node"}, []string{"Path"}
	for _, v := range all {
		t.add(v.Name, volumeNode(v), accessText(v), emptyText(v), usedBy(v), volumeSource(v), v.Path)
	}
	s.printTable(f, t)
}
