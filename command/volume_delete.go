package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
)

func newVolumeDelete(m *Meta) *command {
	var r api.VolumeRemoval
	return &command{
		meta: m, name: "volume delete", args: "<name> [copy]", min: 1, max: 2, predict: predictVolumes,
		mayLoseData: true,
		namespaced:  true,
		synopsis:    "Delete a volume",
		description: `
Deletes a volume. It must not be in use, and must not come from a node's configuration.

The node keeps the data in its trash for 5 days, and 'cube volume recover' brings it back. To free the space at once,
use -no-undo, or give the ID of a copy that is in the trash.`,
		example: `
$ cube volume delete -accept-loss db-data_db db-data
$ cube volume delete -accept-loss db-data_db db-data 7c1e04b9`,
		flags: func(f *flag.FlagSet) {
			f.StringVar(&r.Node, "node", "",
				"`Node` that hosts the volume. Required if multiple nodes have a volume with this name.")
			noUndoVar(f, &r.NoUndo)
		},
		run: readAndShow(&readFlags{}, "deleting volume %q", func(ctx context.Context, s *session, c api.Cluster,
			args []string) (*api.VolumeView, error) {
			if len(args) > 1 {
				r.Copy = args[1]
			}
			return changeVolume(ctx, s, c, r.Node, args[0], c.DeleteVolume, r)
		}, func(s *session, _ format, v *api.VolumeView) {
			what := "volume " + v.Name
			if r.Copy != "" {
				what = "copy " + r.Copy + " of " + what
			}
			s.print(printable("Deleted "+what+" on node "+v.NodeName) + "\n")
			for _, t := range v.Trash {
				s.print(printable(undoHint(&t)) + "\n")
				erase := fmt.Sprintf("To free its space now, run 'cube volume delete %s %.8s'", t.Volume, t.ID)
				s.print(printable(erase) + "\n")
			}
			if len(v.Bindings) > 0 {
				s.print(printable(released(v)) + "\n")
			}
		}),
	}
}
