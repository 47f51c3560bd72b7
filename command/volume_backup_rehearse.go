package command

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
)

// rehearseFlags holds the flags of 'cube volume backup rehearse'.
type rehearseFlags struct {
	api.RehearsalRequest
	read readFlags
}

func newVolumeBackupRehearse(m *Meta) *command {
	var o rehearseFlags
	return &command{
		meta: m, name: "volume backup rehearse", args: "<volume> [-- <command> ...]", min: 1, max: -1,
		predict: predictVolumes, namespaced: true,
		synopsis: "Try a task on a copy of its backup",
		description: `
Restores a copy of a backup, starts the volume's task on it, waits for the task's checks, and reports how long that
took. A command takes the place of the checks. It runs in the container, and is repeated until it succeeds.

The container only has a loopback interface, and no sidecars, hooks or access to its node. The task's other volumes are
copies of their latest backups, or start afresh. Production is not touched, and the copies are deleted afterwards,
also if you press Ctrl-C.

Exits with code 2 if the rehearsal fails. 'cube volume list' shows the last result.`,
		example: `
$ cube volume backup rehearse data
$ cube volume backup rehearse data -- psql -U postgres -c 'TABLE orders'`,
		flags: func(f *flag.FlagSet) {
			f.StringVar(&o.Backup, "backup", "", "`ID` from 'cube volume backup list'. Default: the latest backup.")
			f.StringVar(&o.Node, "node", "", "`Node` to rehearse on. Default: any that can run the task.")
			f.DurationVar(&o.Timeout, "timeout", api.DefaultRehearsalTimeout,
				"How long the program may run without passing, as a `duration`.")
			declareBackupInstance(f, &o.VolumeBackupSelector)
			declareBackupMoment(f, m, &o.VolumeBackupSelector)
			o.read.declareData(f)
		},
		run: onVolumeBackups(&o.read, "rehearsing the backup of volume", o.rehearse),
	}
}

func (o *rehearseFlags) rehearse(ctx context.Context, s *session, c api.Cluster, name string, rest []string) error {
	o.Command = rest
	progress := func(p api.VolumeBackupProgress) { s.logStep(false, "%s: %s", p.Instance, p.Message) }
	r, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.Rehearsal, error) {
		return c.RehearseVolumeBackup(ctx, name, o.RehearsalRequest, progress, w)
	})
	if err != nil {
		return err
	}
	done, err := o.read.emit(s, r)
	if !done {
		printRehearsal(s, r)
	}
	if err != nil || r.Passed {
		return err
	}
	return exitCode(exitNotPlaced)
}

func printRehearsal(s *session, r *api.Rehearsal) {
	quote := func(title, text string) {
		if text != "" {
			s.print(title + "\n")
		}
		for line := range strings.Lines(strings.ReplaceAll(text, "\t", "  ")) {
			s.print("  " + printable(strings.TrimRight(line, "\r\n")) + "\n")
		}
	}
	quote("The program's last output:", r.Log)
	quote("The command's output:", r.Output)
	round := func(d time.Duration) string { return brief.Duration(d.Round(100 * time.Millisecond)) }
	outcome := fmt.Sprintf("passed in %s, of which the restore took %s", round(r.Took), round(r.Restoring))
	if !r.Passed {
		outcome = fmt.Sprintf("failed after %s: %s", round(r.Took), r.Failure)
	}
	s.print(printable(fmt.Sprintf("The rehearsal of %s on %s %s", r.Instance, r.NodeName, outcome)) + "\n")
	for _, note := range r.Notes {
		s.print(printable(note) + "\n")
	}
}

// lastRehearsal returns the age and the result of a volume's last rehearsal.
func lastRehearsal(f format, v *api.VolumeView) string {
	r := v.Rehearsal
	switch {
	case r == nil:
		return "never"
	case r.Passed:
		return "passed " + f.ago(r.Time)
	default:
		return "failed " + f.ago(r.Time)
	}
}
