package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
	"cube/command/cli"
)

func newVolumeCreate(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var node string
	return &cli.Command{
		Meta: m, Name: "volume create", Args: "<name>", Min: 1, Max: 1, Namespaced: true,
		Synopsis: "Create a volume on a node",
		Description: `
Cube creates volumes when tasks need them. Use this command to choose the node, or to fill the directory first. Add
the job's name to the volume's, as in db-data_shop. Without it, the node offers the directory to the namespace, like one
in its configuration, until a job writes to it.`,
		Example: `
$ cube volume create -node n1 db-data_shop`,
		Flags: func(f *flag.FlagSet) {
			f.StringVar(&node, "node", "",
				"`Node` to create the volume on (name or ID prefix). Optional in a single-node cluster.")
			read.DeclareData(f)
		},
		Run: cli.ReadAndShow(&read, "creating volume %q",
			func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) (*api.VolumeView, error) {
				namespace, name, err := splitVolumeName(s, args[0])
				if err != nil {
					return nil, err
				}
				order := api.VolumeOrder{Name: name, Namespace: namespace, Node: node}
				if _, err := api.AskedVolume(namespace, name); err != nil {
					return nil, err
				}
				return cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.VolumeView, error) {
					return c.CreateVolume(ctx, order, w)
				})
			}, func(s *cli.Session, _ cli.Format, v *api.VolumeView) {
				with := "empty"
				if v.Kept {
					with = "with the files that were already there"
				}
				s.Print(cli.Printable(fmt.Sprintf("Created volume %s on node %s at %s (%s)",
					v.Name, v.NodeName, v.Path, with)) + "\n")
			}),
	}
}
