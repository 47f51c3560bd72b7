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
		run: func(ctx context.Context, s *session, args []string) error {
			if err := read.check(); err != nil {
				return err
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			if err := s.resolveVolumes(ctx, cluster, r.Node, args[:1]); err != nil {
				return err
			}
			r.To = args[1]
			v, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.VolumeView, error) {
				return cluster.HandOverVolume(ctx, args[0], r, w)
			})
			if err != nil {
				return failed(err, "handing over volume %q", args[0])
			}
			if done, err := read.emit(s, v); done {
				return err
			}
			s.print(printable(fmt.Sprintf("Volume %s now belongs to job %q. Run that job with the source %q",
				v.Name, v.Label.Owner, v.Label.Source)) + "\n")
			return nil
		},
	}
}
