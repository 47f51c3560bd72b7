package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
	"cube/command/cli"
)

func newVolumeDelete(m *cli.Meta) *cli.Command {
	var r api.VolumeRemoval
	return &cli.Command{
		Meta: m, Name: "volume delete", Args: "<name> [copy]", Min: 1, Max: 2, Predict: cli.PredictVolumes,
		MayLoseData: true,
		Namespaced:  true,
		Synopsis:    "Delete a volume",
		Description: `
Deletes a volume. It must not be in use, and must not come from a node's configuration.

The node keeps the data in its trash for 5 days, and 'cube volume recover' brings it back. To free the space at once,
use -no-undo, or give the ID of a copy that is in the trash.`,
		Example: `
$ cube volume delete -accept-loss db-data_db db-data
$ cube volume delete -accept-loss trash/7c1e04b9 db-data 7c1e04b9`,
		Flags: func(f *flag.FlagSet) {
			f.StringVar(&r.Node, "node", "",
				"`Node` that hosts the volume. Required if multiple nodes have a volume with this name.")
			cli.NoUndoVar(f, &r.NoUndo)
		},
		Run: cli.ReadAndShow(&cli.ReadFlags{}, "deleting volume %q",
			func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) (*api.VolumeView, error) {
				if len(args) > 1 {
					r.Copy = args[1]
				}
				return changeVolume(ctx, s, c, r.Node, args[0], c.DeleteVolume, r)
			}, func(s *cli.Session, _ cli.Format, v *api.VolumeView) {
				what := "volume " + v.Name
				if r.Copy != "" {
					what = "copy " + r.Copy + " of " + what
				}
				s.Print(cli.Printable("Deleted "+what+" on node "+v.NodeName) + "\n")
				for _, t := range v.Trash {
					s.Print(cli.Printable(undoHint(&t)) + "\n")
					erase := fmt.Sprintf("To free its space now, run 'cube volume delete %s %.8s'", t.Volume, t.ID)
					s.Print(cli.Printable(erase) + "\n")
				}
				if len(v.Bindings) > 0 {
					s.Print(cli.Printable(releaseEffect(v)) + "\n")
				}
			}),
	}
}
