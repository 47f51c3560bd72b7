package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
	"cube/command/cli"
)

func newVolumeHandover(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var r api.VolumeHandover
	return &cli.Command{
		Meta: m, Name: "volume handover", Args: "<volume> <job>", Min: 2, Max: 2, Predict: cli.PredictVolumes,
		Namespaced: true, MayLoseData: true,
		Synopsis: "Give a volume to another job",
		Description: `
Use this when you rename a job: stop the old one, hand its volumes over, and run the new one. The new job need not
exist yet, but must be in the same namespace.

The volume keeps its name, its node and its backups. If each instance has its own volume, all of them go along.`,
		Example: "$ cube volume handover db-data_shop store",
		Flags: func(f *flag.FlagSet) {
			f.StringVar(&r.Node, "node", "", "`Node` with the volume, if several jobs have one of this name.")
			read.DeclareData(f)
		},
		Run: cli.ReadAndShow(&read, "handing over volume %q",
			func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) (*api.VolumeView, error) {
				r.To = args[1]
				return changeVolume(ctx, s, c, r.Node, args[0], c.HandOverVolume, r)
			}, func(s *cli.Session, _ cli.Format, v *api.VolumeView) {
				s.Print(cli.Printable(fmt.Sprintf("Volume %s now belongs to job %q. Run that job with the source %q",
					v.Name, v.Label.Owner, v.Label.Source)) + "\n")
			}),
	}
}
