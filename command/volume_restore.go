package command

import (
	"context"
	"errors"
	"flag"
	"fmt"

	"cube/api"
	"cube/api/wording"
)

// volumeRestoreFlags holds the flags for 'cube volume restore'.
type volumeRestoreFlags struct {
	api.VolumeRestoreRequest
	read        readFlags
	yes, detach bool
}

func newVolumeRestore(m *Meta) *command {
	var o volumeRestoreFlags
	return &command{
		meta: m, name: "volume restore", args: "<volume> <backup>", min: 2, max: 2, predict: predictVolumes,
		namespaced: true,
		synopsis:   "Restore a volume from a backup",
		description: `
Restores a volume's files from a backup, and starts its instances with them. The backup is an ID from
'cube volume backup list', or "latest". This works even if the volume, its node or its job is gone. To get a dump, use
'cube volume backup get' instead.

The command refuses to take the place of data that is still available, unless you use -replace. If the restore fails,
nothing is changed, and the exit code is 2.

If you press Ctrl-C, the command detaches and the restore continues. To cancel it, run 'cube volume move -cancel'.`,
		example: `
$ cube volume restore -to n2 db-data latest
$ cube volume restore -replace db-data 4f2a91c0`,
		flags: func(f *flag.FlagSet) {
			f.StringVar(&o.To, "to", "", "`Node` to restore to. Default: the volume's node, or the only ready node.")
			f.BoolVar(&o.Replace, "replace", false, "Replace the volume's current data.")
			f.BoolVar(&o.yes, "yes", false, "Do not ask for confirmation of -replace.")
			f.BoolVar(&o.detach, "detach", false, "Do not wait for the data to be copied.")
			declareBackupInstance(f, &o.VolumeBackupSelector)
			o.read.declareData(f)
		},
		run: onVolumeBackups(&o.read, "restoring volume", o.restore),
	}
}

func (o *volumeRestoreFlags) restore(ctx context.Context, s *session, c api.Cluster, name string, rest []string) error {
	if o.Backup = rest[0]; o.Backup == "" {
		return errors.New(`the backup is empty: specify an ID or "latest"`)
	}
	question := fmt.Sprintf("Replace the data in volume %q with backup %q, and lose all later writes?", name, o.Backup)
	if err := s.confirm(o.yes || !o.Replace, question); err != nil {
		return err
	}
	move, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.VolumeMove, error) {
		return c.RestoreVolume(ctx, name, o.VolumeRestoreRequest, w)
	})
	if err != nil {
		return err
	}
	m := newMonitor(s, c, timeoutFlag{}, false)
	if o.read.json || o.read.template != "" {
		m.screen = &plainScreen{out: s.Stderr, now: s.Now}
	}
	m.screen.log(true, printable(fmt.Sprintf("Restoring volume %s to %s from backup %.8s, taken %s", move.Volume.Name,
		move.ToName, move.Backup.ID, o.read.format(s).ago(move.Backup.Time))))
	if !o.detach {
		if err := followVolumeMove(ctx, m, c, move); err != nil {
			return err
		}
		m.screen.log(true, printable(restoreResult(move)))
	}
	if _, err := o.read.emit(s, move); err != nil || move.Failure == "" {
		return err
	}
	return exitCode(exitNotPlaced)
}

func restoreResult(m *api.VolumeMove) string {
	switch {
	case m.Failure != "":
		return fmt.Sprintf("Failed to restore volume %s: %s", m.Volume.Name, m.Failure)
	case !m.Ended():
		return "Detached. To check progress, run 'cube volume status " + m.Volume.Name + "'"
	}
	text := fmt.Sprintf("Restored volume %s to %s (%s)", m.Volume.Name, m.ToName, wording.Size(m.Total))
	if m.From != "" && m.From != m.To {
		text += ". Any data left on " + m.FromName + " is kept, but no longer used"
	}
	return text
}
