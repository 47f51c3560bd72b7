package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
)

func newVolumeDelete(m *Meta) *command {
	var node string
	var data, yes bool
	return &command{
		meta: m, name: "volume delete", args: "<name>", min: 1, max: 1, predict: predictVolumes,
		namespaced: true,
		synopsis:   "Delete a volume",
		description: `
Deletes a volume. It must not be in use, and must not come from a node's configuration.

The data stays on the node and is reused if you create another volume with the same name. To also delete the data, use
-data.`,
		example: `
$ cube volume delete db-data
$ cube volume delete -data -yes -node n1 queue`,
		flags: func(f *flag.FlagSet) {
			f.StringVar(&node, "node", "",
				"`Node` that hosts the volume. Required if multiple nodes have a volume with this name.")
			f.BoolVar(&data, "data", false, "Also delete the data in the volume. This cannot be undone.")
			f.BoolVar(&yes, "yes", false, "Skip the confirmation prompt for -data.")
		},
		run: func(ctx context.Context, s *session, args []string) error {
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			if err := s.resolveVolumes(ctx, cluster, node, args); err != nil {
				return err
			}
			if data {
				if err := s.confirm(yes, fmt.Sprintf("Delete volume %q and all its data?", args[0])); err != nil {
					return failed(err, "deleting volume %q", args[0])
				}
			}
			v, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.VolumeView, error) {
				return cluster.DeleteVolume(ctx, args[0], api.VolumeRemoval{Node: node, Data: data}, w)
			})
			if err != nil {
				return failed(err, "deleting volume %q", args[0])
			}
			with := " and its data"
			if v.Kept {
				with = ". Its data is still in " + v.Path
			}
			s.print(printable(fmt.Sprintf("Deleted volume %s on node %s%s", v.Name, v.NodeName, with)) + "\n")
			if len(v.Bindings) > 0 {
				s.print(printable(released(v)) + "\n")
			}
			return nil
		},
	}
}
