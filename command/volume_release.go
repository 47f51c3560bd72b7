package command

import (
	"context"
	"flag"
	"fmt"
	"slices"

	"cube/api"
)

func newVolumeRelease(m *Meta) *command {
	var read readFlags
	var on api.VolumeLocation
	var yes bool
	return &command{
		meta: m, name: "volume release", args: "<name>", min: 1, max: 1, predict: predictVolumes,
		namespaced: true,
		synopsis:   "Release a volume from the job that owns it",
		description: `
An instance that has written to a volume can only run on the node that stores the data. If the node or its disk is
permanently lost, release the volume. The instance then starts with a new, empty volume. To restore a backup instead,
use 'cube volume restore', or first create a volume with the same name and fill it. The command lists such volumes
before it asks for confirmation.

To give a stopped job's data to another job, release the volume and run that job.

No data is deleted. To get the data to another node, use 'cube volume move' instead.`,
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
			if err := s.resolveVolumes(ctx, cluster, on.Node, args); err != nil {
				return err
			}
			if !yes {
				all, err := query(ctx, s, &read, cluster.ListVolumes)
				if err != nil {
					return failed(err, "releasing volume %q", args[0])
				}
				printReleasePreview(s, slices.DeleteFunc(all, func(v *api.VolumeView) bool {
					return v.Name != args[0]
				}), on)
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
			s.print(printable("Released volume "+v.Name+" on node "+volumeNode(v)+": "+released(v)) + "\n")
			return nil
		},
	}
}

// printReleasePreview lists the volumes that would be released, followed by the volumes that the affected instances
// could use afterward.
func printReleasePreview(s *session, volumes []*api.VolumeView, on api.VolumeLocation) {
	candidates := ""
	for _, v := range volumes {
		selected := len(v.Bindings) > 0 && on.Matches(v.NodeID, v.NodeName)
		if selected {
			s.print(printable("Volume "+v.Name+" on "+volumeNode(v)+" contains data for "+boundTo(v)) + ".\n")
			data := api.VolumeData{Volume: v.Name, Instance: v.Bindings[0].Instance(), Several: len(volumes) > 1,
				Backups: v.Backups}
			if restore := data.RestoreCommand(); restore != "" {
				s.print(printable("It has a backup. To get the data back, run '"+restore+"'") + ".\n")
			}
		}
		if v.Gone || v.ReadOnly || v.NodeStatus == api.NodeDown {
			continue
		}
		state := "has data"
		if v.Shared {
			state = "shared"
		} else if v.Empty {
			state = "empty"
		}
		if len(v.Bindings) > 0 && !selected {
			state += ", bound to " + boundTo(v)
		}
		candidates += "  " + printable(v.NodeName+": "+state) + "\n"
	}
	if candidates == "" && len(volumes) > 0 && api.HasOwnerInName(volumes[0].Name) {
		s.print("No available node has a volume with this name, so Cube will create an empty one.\n")
		return
	}
	if candidates == "" {
		s.print("No available node has a writable volume with this name.\n")
		return
	}
	s.print("Available replacement volumes (unbound volumes that contain data are preferred):\n" + candidates)
}

// released describes the effect of removing the volume's bindings.
func released(v *api.VolumeView) string {
	if api.HasOwnerInName(v.Name) {
		return boundTo(v) + " can now start without its data"
	}
	return boundTo(v) + " can now start on any node that has a volume named " + v.Name
}
