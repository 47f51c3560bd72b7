package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"

	"cube/api"
	"cube/api/wording"
	"cube/command/cli"
	"cube/command/wait"
)

// restoreWaitFlags holds the flags that 'cube volume restore' shares with 'cube volume recover'.
type restoreWaitFlags struct {
	read   cli.ReadFlags
	detach bool
}

func (o *restoreWaitFlags) declare(f *flag.FlagSet) {
	f.BoolVar(&o.detach, "detach", false, "Do not wait for the data to be copied.")
	o.read.DeclareData(f)
}

// volumeRestoreFlags holds the flags for 'cube volume restore'.
type volumeRestoreFlags struct {
	api.VolumeRestoreRequest
	restoreWaitFlags
}

func newVolumeRestore(m *cli.Meta) *cli.Command {
	var o volumeRestoreFlags
	return &cli.Command{
		Meta: m, Name: "volume restore", Args: "<volume> [backup]", Min: 1, Max: 2, Predict: cli.PredictVolumes,
		MayLoseData: true, ReplacesCopy: true,
		Namespaced: true,
		Synopsis:   "Restore a volume from a backup",
		Description: `
Restores a volume's files from a backup, and starts its instances with them. The backup is an ID from
'cube volume backup list', or "latest". This works even if the volume, its node or its job is gone. To get a dump, use
'cube volume backup get' instead.

With continuous backups, "latest" includes the database's log, and -at restores an earlier moment.

If the volume goes to another node, the volumes that must be beside it move along, with their current data.

The data that the backup replaces is kept for 5 days, and 'cube volume recover' brings it back. If the restore fails,
nothing is changed, and the exit code is 2.

If you press Ctrl-C, the command detaches and the restore continues. To cancel it, run 'cube volume move -cancel'.`,
		Example: `
$ cube volume restore -to n2 db-data latest
$ cube volume restore -accept-loss db-data_db db-data 4f2a91c0
$ cube volume restore -at "2026-12-28 14:03" db-data`,
		Flags: func(f *flag.FlagSet) {
			f.StringVar(&o.To, "to", "", "`Node` to restore to. Default: the volume's node, or if that is lost, one with room.")
			cli.NoUndoVar(f, &o.NoUndo)
			declareBackupInstance(f, &o.VolumeBackupSelector)
			declareBackupMoment(f, m, &o.VolumeBackupSelector)
			o.declare(f)
		},
		Run: onVolumeBackups(&o.read, "restoring volume", o.restore),
	}
}

func (o *volumeRestoreFlags) restore(ctx context.Context, s *cli.Session, c api.Cluster, name string,
	rest []string) error {
	o.Backup = strings.Join(rest, "")
	if o.Backup == "" && o.At.IsZero() {
		return errors.New(`say which backup: give its ID, "latest" or -at`)
	}
	noteUnusedLog(ctx, s, c, name, o.VolumeBackupSelector)
	move, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.VolumeMove, error) {
		return c.RestoreVolume(ctx, name, o.VolumeRestoreRequest, w)
	})
	if err != nil {
		return err
	}
	from := fmt.Sprintf("backup %.8s, taken %s", move.Backup.ID, o.read.Format(s).Ago(move.Backup.Time))
	if move.Backup.AfterStop {
		from += ", after its job had stopped"
	}
	if move.Backup.Replay != "" {
		from = fmt.Sprintf("backup %.8s, with the log up to %s", move.Backup.ID, localMoment(s, move.Backup.Time))
	}
	return o.follow(ctx, s, c, move, from)
}

// follow shows the progress and the result of a restore.
func (o *restoreWaitFlags) follow(ctx context.Context, s *cli.Session, c api.Cluster, move *api.VolumeMove,
	from string) error {
	m := wait.NewMonitorFor(s, c, &o.read)
	m.Log(true, cli.Printable(fmt.Sprintf("Restoring volume %s to %s from %s", move.Volume.Name, move.ToName, from)))
	s.PrintWarnings(move.Warnings)
	if !o.detach {
		for _, move := range append(goingAlong(ctx, c, move), move) {
			if err := wait.ForVolumeMove(ctx, m, c, move); err != nil {
				return err
			}
		}
		m.Log(true, cli.Printable(restoreResult(move)))
		logUndoHints(ctx, m, c, move)
		if err := wait.ForReplay(ctx, s, m, c, move); err != nil {
			return err
		}
	}
	if _, err := o.read.Emit(s, move); err != nil || move.Failure == "" {
		return err
	}
	return cli.ExitCode(cli.ExitNotPlaced)
}

// logUndoHints says how to get back the data that a move has replaced.
func logUndoHints(ctx context.Context, m *wait.Monitor, c api.Cluster, move *api.VolumeMove) {
	// Ignore an error, because 'cube volume list' also shows the trash.
	volumes, _, _ := c.ListVolumes(ctx, api.Query{Prefix: move.Volume.Name})
	for _, v := range volumes {
		for _, t := range v.Trash {
			if t.Move == move.ID {
				m.Log(false, cli.Printable(undoHint(&t)))
			}
		}
	}
}

func restoreResult(m *api.VolumeMove) string {
	switch {
	case m.Failure != "":
		return fmt.Sprintf("Failed to restore volume %s: %s", m.Volume.Name, m.Failure)
	case !m.Ended():
		return "Detached. To check progress, run 'cube volume status " + m.Volume.Name + "'"
	}
	text := fmt.Sprintf("Restored volume %s to %s", m.Volume.Name, m.ToName)
	if m.Total > 0 {
		text += " (" + wording.Size(m.Total) + ")"
	}
	if m.Backup.Off {
		text += ". Any data left on " + m.FromName + " is kept, but no longer used"
	}
	return text
}
