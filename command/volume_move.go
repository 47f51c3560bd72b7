package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"

	"cube/api"
	"cube/api/wording"
	"cube/command/cli"
	"cube/command/wait"
)

// volumeMoveFlags holds the flags for 'cube volume move'.
type volumeMoveFlags struct {
	api.VolumeMoveRequest
	read           cli.ReadFlags
	cancel, detach bool
}

func (o *volumeMoveFlags) declare(f *flag.FlagSet) {
	f.StringVar(&o.To, "to", "", "`Node` to move the volume to (name or ID prefix).")
	f.StringVar(&o.From, "from", "",
		"`Node` to move the volume from. Required if multiple nodes have a volume with this name.")
	f.BoolVar(&o.cancel, "cancel", false, "Cancel the move. The volume stays on the old node.")
	f.BoolVar(&o.detach, "detach", false, "Do not wait for the data to be copied.")
	o.read.DeclareData(f)
}

func (o *volumeMoveFlags) check() error {
	switch {
	case o.cancel && o.To != "":
		return errors.New("-cancel cannot be combined with -to")
	case !o.cancel && o.To == "":
		return errors.New("the -to flag is required")
	}
	return o.read.Check()
}

func newVolumeMove(m *cli.Meta) *cli.Command {
	var o volumeMoveFlags
	return &cli.Command{
		Meta: m, Name: "volume move", Args: "<name>...", Min: 1, Max: api.MaxTaskVolumes, Predict: cli.PredictVolumes,
		MayLoseData: true,
		Namespaced:  true,
		Synopsis:    "Move a volume and its data to another node",
		Description: `
Moves a volume to another node. Cube stops the instances that use the volume, copies the data (preserving ownership
and permissions), and starts the instances on the new node. Volumes that must be on one node move together: those of an
instance, and all of a Compose project that isn't spread.

The originals are only deleted once all copies are complete. If the move fails, the volumes stay on the old node, and
the exit code is 2.

Waits until the data has been copied. If you press Ctrl-C, the command detaches and the move continues. To cancel the
move, use -cancel.`,
		Example: `
$ cube volume move -to n2 db-data
$ cube volume move -cancel db-data`,
		Flags: o.declare,
		Run: func(ctx context.Context, s *cli.Session, names []string) error {
			if err := o.check(); err != nil {
				return err
			}
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			for i, arg := range names {
				name, err := resolveVolume(ctx, s, cluster, o.From, arg)
				if err != nil {
					return cli.Failed(err, "moving volume %q", arg)
				}
				names[i] = name
			}
			return moveVolumes(ctx, s, cluster, &o, names)
		},
	}
}

func moveVolumes(ctx context.Context, s *cli.Session, cluster api.Cluster, o *volumeMoveFlags, names []string) error {
	m := wait.NewMonitorFor(s, cluster, &o.read)
	var moves []*api.VolumeMove
	for _, name := range names {
		if slices.ContainsFunc(moves, func(m *api.VolumeMove) bool { return m.Volume.Name == name }) {
			continue // It has gone along with an earlier one.
		}
		move, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.VolumeMove, error) {
			if o.cancel {
				return cluster.CancelVolumeMove(ctx, name, api.VolumeLocation{Node: o.From}, w)
			}
			return cluster.MoveVolume(ctx, name, o.VolumeMoveRequest, w)
		})
		if err != nil {
			return cli.Failed(err, "moving volume %q", name)
		}
		verb := "Moving"
		if o.cancel {
			verb = "Cancelled the move of"
		}
		for _, move := range append([]*api.VolumeMove{move}, goingAlong(ctx, cluster, move)...) {
			m.Log(true, cli.Printable(verb+" volume "+move.Volume.Name+" "+moveDirection(move)))
			moves = append(moves, move)
		}
	}
	ctx, stop := s.Interrupt(ctx)
	defer stop()
	var result error
	if !o.cancel && !o.detach {
		for _, move := range moves {
			if err := wait.ForVolumeMove(ctx, m, cluster, move); err != nil {
				return cli.Failed(err, "reading move status for volume %q", move.Volume.Name)
			}
			printMoveResult(ctx, m, cluster, move)
			if move.Failure != "" {
				result = cli.ExitCode(cli.ExitNotPlaced)
			}
		}
	}
	if _, err := o.read.Emit(s, moves); err != nil {
		return err
	}
	return result
}

// goingAlong returns the other moves of a set. It ignores an error, because they share the outcome of this one.
func goingAlong(ctx context.Context, cluster api.Cluster, move *api.VolumeMove) []*api.VolumeMove {
	all, _, _ := cluster.ListVolumeMoves(ctx, api.Query{})
	return slices.DeleteFunc(all, func(o *api.VolumeMove) bool { return o.Set != move.Set || o.ID == move.ID })
}

// printMoveResult prints the result of a move.
func printMoveResult(ctx context.Context, m *wait.Monitor, cluster api.Cluster, move *api.VolumeMove) {
	log := func(heading bool, format string, args ...any) {
		m.Log(heading, cli.Printable(fmt.Sprintf(format, args...)))
	}
	name := move.Volume.Name
	switch {
	case move.Cancelable():
		log(true, "Detached. To check progress, run 'cube volume status %s'", name)
	case move.Failure != "":
		log(true, "Failed to move volume %s: %s. The data is still on %s", name, move.Failure, move.FromName)
		if n, _, err := cluster.Node(ctx, move.From, api.Query{}); err == nil && n.Ineligible {
			log(false, "Instances that use the volume remain stopped until you retry the move or make %s eligible", move.FromName)
		}
	case move.Promotion != "":
		log(true, "Switched volume %s to its standby on %s. Cube now builds another standby", name, move.ToName)
	default:
		log(true, "Moved volume %s to %s (%s). Instances that write to the volume will now start on that node", name, move.ToName,
			wording.Size(move.Total))
		if move.Volume.IsConfigured() {
			log(false, "The old files are still in %s on %s. Remove the volume from that node's configuration",
				move.Volume.Path, move.FromName)
		}
	}
}

func moveDirection(m *api.VolumeMove) string {
	if m.IsImport() {
		return "from an import to " + m.ToName
	}
	if m.IsRestore() && m.Backup.Source != api.FromBackup {
		return fmt.Sprintf("from copy %.8s on %s", m.Backup.ID, m.ToName)
	}
	if m.IsRestore() {
		return fmt.Sprintf("from backup %.8s to %s", m.Backup.ID, m.ToName)
	}
	return "from " + m.FromName + " to " + m.ToName
}
