package command

import (
	"context"
	"slices"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
)

func newVolumeList(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	fetch := func(ctx context.Context, s *cli.Session, c api.Cluster, _ []string) ([]*api.VolumeView, error) {
		all, err := cli.QueryList(ctx, s, &read, c, api.CapRead, c.ListVolumes)
		if err != nil {
			return nil, err
		}
		return slices.DeleteFunc(all, func(v *api.VolumeView) bool { return !visibleIn(v, s.Flags.Namespace) }), nil
	}
	return &cli.Command{
		Meta: m, Name: "volume list", Namespaced: true,
		Synopsis: "List volumes on all nodes",
		Description: `
Lists volumes on all nodes, with their owner, their approximate size and the age of their last good backup. The list
ends with the trash: data that was deleted or replaced.`,
		Example: "$ cube volume list",
		Flags:   read.Declare,
		Run:     cli.ReadAndShow(&read, "listing volumes", fetch, printVolumes),
	}
}

func printVolumes(s *cli.Session, f cli.Format, all []*api.VolumeView) {
	existing := slices.DeleteFunc(slices.Clone(all), (*api.VolumeView).Deleted)
	printVolumeTable(s, f, existing)
	printTrash(s, f, all)
}

func printVolumeTable(s *cli.Session, f cli.Format, all []*api.VolumeView) {
	if len(all) == 0 {
		s.Print("No volumes. Cube creates one when you run a task that has a volume block\n")
		return
	}
	t := cli.NewTable("Name", "Node", "Job", "Access", "Size", "Backup", "Used By", "Source", "Path")
	showNamespaces := slices.ContainsFunc(all, func(v *api.VolumeView) bool {
		return v.Namespaces.String() != api.DefaultNamespace
	})
	if showNamespaces {
		t = cli.NewTable(append(t.Header, "Namespaces")...)
	}
	t.NoTruncate = []string{"Name", "Node", "Size", "Backup"}
	t.Optional = []string{"Path", "Source"}
	for _, v := range all {
		cells := []string{
			v.Name,
			show.VolumeNode(v),
			v.Label.Owner,
			show.AccessText(v),
			show.VolumeSize(v),
			show.LastBackup(f, v),
			show.UsedBy(v),
			show.VolumeSource(v),
			v.Path,
		}
		if showNamespaces {
			namespaces := v.Namespaces.String()
			if v.Gone {
				namespaces = ""
			}
			cells = append(cells, namespaces)
		}
		t.Add(cells...)
	}
	showRehearsal := slices.ContainsFunc(all, func(v *api.VolumeView) bool {
		return v.Rehearsals != api.Rehearsals{}
	})
	if showRehearsal {
		at := slices.Index(t.Header, "Backup") + 1
		t.Header = slices.Insert(t.Header, at, "Rehearsal")
		t.NoTruncate = append(t.NoTruncate, "Rehearsal")
		for i, v := range all {
			t.Rows[i] = slices.Insert(t.Rows[i], at, lastRehearsal(f, v))
		}
	}
	s.PrintTable(f, t)
}
