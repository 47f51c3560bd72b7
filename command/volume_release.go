package command

import (
	"context"
	"flag"
	"path"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
)

func newVolumeRelease(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var on api.VolumeLocation
	return &cli.Command{
		Meta: m, Name: "volume release", Args: "<name>", Min: 1, Max: 1, Predict: cli.PredictVolumes,
		MayLoseData: true, ReplacesCopy: true,
		Namespaced: true,
		Synopsis:   "Give up a volume that is lost",
		Description: `
An instance that has written to a volume can only run on the node that stores the data. If the node or its disk is
permanently lost, release the volume. The instance then starts with a new volume, which is empty unless it has a seed.
To restore a backup instead, use 'cube volume restore'.

A directory from a node's configuration can be released at any time. It is then the machine's own again.

An instance also stays with a host path that it writes to. To let it go, give that path in place of a name.

No data is deleted. To get the data to another node, use 'cube volume move'. To give it to another
job, use 'cube volume handover'.`,
		Example: "$ cube volume release -node n1 db-data",
		Flags: func(f *flag.FlagSet) {
			f.StringVar(&on.Node, "node", "", "`Node` where the data was stored (name or ID).")
			read.DeclareData(f)
		},
		Run: cli.ReadAndShow(&read, "releasing volume %q",
			func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) (*api.VolumeView, error) {
				return changeVolume(ctx, s, c, on.Node, args[0], c.ReleaseVolume, on)
			}, func(s *cli.Session, _ cli.Format, v *api.VolumeView) {
				if path.IsAbs(v.Name) {
					s.Print(cli.Printable("Released "+v.Name+" on node "+show.VolumeNode(v)+": "+show.BoundTo(v)+
						" can now start on another node") + "\n")
					return
				}
				effect := releaseEffect(v)
				intact := v.NodeStatus == api.NodeReady && !v.Gone && v.Problem == nil
				if len(v.Bindings) == 0 || intact {
					effect = "the directory keeps its files, and belongs to no job"
				}
				s.Print(cli.Printable("Released volume "+v.Name+" on node "+show.VolumeNode(v)+": "+effect) + "\n")
			}),
	}
}

// releaseEffect describes the effect of removing the volume's bindings.
func releaseEffect(v *api.VolumeView) string {
	if v.Label.Kind == api.VolumeOwn {
		return show.BoundTo(v) + " can now start without its data"
	}
	return show.BoundTo(v) + " can now start on any node that has a volume named " + v.Name
}
