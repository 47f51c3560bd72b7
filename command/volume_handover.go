package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
)

func newVolumeHandover(m *Meta) *command {
	var read readFlags
	var r api.VolumeHandover
	return &command{
		meta: m, name: "volume handover", args: "<volume> <job>", min: 2, max: 2, predict: predictVolumes,
		namespaced: true, mayLoseData: true,
		synopsis: "Give a volume to another job",
		description: `
Use this when you rename a job: stop the old one, hand its volumes over, and run the new one. The new job need not
exist yet, but must be in the same namespace.

The volume keeps its name, its node and its backups. If each instance has its own volume, all of them go along.`,
		example: "$ cube volume handover db-data_shop store",
		flags: func(f *flag.FlagSet) {
			f.StringVar(&r.Node, "node", "", "`Node` with the volume, if several jobs have one of this name.")
			read.declareData(f)
		},
		run: readAndShow(&read, "handing over volume %q", func(ctx context.Context, s *session, c api.Cluster,
			args []string) (*api.VolumeView, error) {
			r.To = args[1]
			return changeVolume(ctx, s, c, r.Node, args[0], c.HandOverVolume, r)
		}, func(s *session, _ format, v *api.VolumeView) {
			s.print(printable(fmt.Sprintf("Volume %s now belongs to job %q. Run that job with the source %q",
				v.Name, v.Label.Owner, v.Label.Source)) + "\n")
		}),
	}
}
