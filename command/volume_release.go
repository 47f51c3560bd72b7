package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
)

func newVolumeRelease(m *Meta) *command {
	var read readFlags
	var on api.VolumeLocation
	var yes bool
	return &command{
		meta: m, name: "volume release", args: "<name>", min: 1, max: 1, predict: predictVolumes,
		synopsis: "Allow instances to start without their data",
		description: `
An instance that has written to a volume can only run on the node that stores the data. If the node or its disk is
permanently lost, release the volume. The instance then starts on any node that has a volume with this name,
regardless of its contents, so create the new volume and restore your backup first.

No data is deleted. If the node is still available, use 'cube volume move' instead.`,
		example: "$ cube volume release -node n1 db-data",
		flags: func(f *flag.FlagSet) {
			f.StringVar(&on.Node, "node", "", "`Node` where the data was stored (name or ID).")
			f.BoolVar(&yes, "yes", false, "Do not ask for confirmation.")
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
			question := fmt.Sprintf("Allow instances that use volume %q to start without their data?", args[0])
			if err := s.confirm(yes, question); err != nil {
				return failed(err, "releasing volume %q", args[0])
			}
			v, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.VolumeView, error) {
				return cluster.ReleaseVolume(ctx, args[0], on, w)
			})
			if err != nil {
				return failed(err, "releasing volume %q", args[0])
			}
			if done, err := read.emit(s, v); done {
				return err
			}
			s.print(printable("Released volume "+v.Name+" on node "+v.NodeName+": "+released(v)) + "\n")
			return nil
		},
	}
}

// released describes the effect of removing the volume's bindings.
func released(v *api.VolumeView) string {
	return boundTo(v) + " can now start on any node that has a volume named " + v.Name
}
