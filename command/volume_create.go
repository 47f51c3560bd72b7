package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
)

func newVolumeCreate(m *Meta) *command {
	var read readFlags
	var node string
	return &command{
		meta: m, name: "volume create", args: "<name>", min: 1, max: 1, namespaced: true,
		synopsis: "Create a volume on a node",
		description: `
Cube creates volumes when tasks need them. Use this command to choose the node, or to fill the directory first. Add
the job's name to the volume's, as in db-data_shop. Without it, the node offers the directory to the namespace, like one
in its configuration, until a job writes to it.`,
		example: `
$ cube volume create -node n1 db-data_shop`,
		flags: func(f *flag.FlagSet) {
			f.StringVar(&node, "node", "",
				"`Node` to create the volume on (name or ID prefix). Optional in a single-node cluster.")
			read.declareData(f)
		},
		run: readAndShow(&read, "creating volume %q", func(ctx context.Context, s *session, c api.Cluster,
			args []string) (*api.VolumeView, error) {
			namespace, name, err := splitVolumeName(s, args[0])
			if err != nil {
				return nil, err
			}
			order := api.VolumeOrder{Name: name, Namespace: namespace, Node: node}
			if _, err := api.AskedVolume(namespace, name); err != nil {
				return nil, err
			}
			return write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.VolumeView, error) {
				return c.CreateVolume(ctx, order, w)
			})
		}, func(s *session, _ format, v *api.VolumeView) {
			with := "empty"
			if v.Kept {
				with = "with the files that were already there"
			}
			s.print(printable(fmt.Sprintf("Created volume %s on node %s at %s (%s)",
				v.Name, v.NodeName, v.Path, with)) + "\n")
		}),
	}
}
