package command

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/command/cli"
)

// rehearseFlags holds the flags of 'cube volume backup rehearse'.
type rehearseFlags struct {
	api.RehearsalRequest
	read cli.ReadFlags
}

func newVolumeBackupRehearse(m *cli.Meta) *cli.Command {
	var o rehearseFlags
	return &cli.Command{
		Meta: m, Name: "volume backup rehearse", Args: "<volume> [-- <command> ...]", Min: 1, Max: -1,
		Predict: cli.PredictVolumes, Namespaced: true,
		Synopsis: "Try a task on a copy of its backup",
		Description: `
Restores a copy of a backup, starts the volume's task on it, waits for the task's checks, and reports how long that
took. With a continuous backup, Cube reads from the database's tables instead. A command takes the place of both. It
runs in the container, and is repeated until it succeeds. Only the last 8 KiB of its output are shown.

The container only has a loopback interface, and no sidecars, hooks or access to its node. The task's other volumes are
copies of their latest backups, or start afresh. Production is not touched, and the copies are deleted afterwards,
also if you press Ctrl-C.

Exits with code 2 if the rehearsal fails. 'cube volume list' shows the last result. Cube also rehearses each
continuous backup by itself, once a week.`,
		Example: `
$ cube volume backup rehearse data
$ cube volume backup rehearse data -- psql -U postgres -c 'TABLE orders'`,
		Flags: func(f *flag.FlagSet) {
			f.StringVar(&o.Backup, "backup", "", "`ID` from 'cube volume backup list'. Default: the latest backup.")
			f.StringVar(&o.Node, "node", "", "`Node` to rehearse on. Default: any that can run the task.")
			cli.DurationVar(f, &o.Timeout, "timeout", api.DefaultRehearsalTimeout,
				"How long the program may run without passing, as a `duration`.")
			declareBackupInstance(f, &o.VolumeBackupSelector)
			declareBackupMoment(f, m, &o.VolumeBackupSelector)
			o.read.DeclareData(f)
		},
		Run: onVolumeBackups(&o.read, "rehearsing the backup of volume", o.rehearse),
	}
}

func (o *rehearseFlags) rehearse(ctx context.Context, s *cli.Session, c api.Cluster, name string, rest []string) error {
	o.Command = rest
	progress := func(p api.VolumeBackupProgress) { s.LogStep(false, "%s: %s", p.Instance, p.Message) }
	r, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.Rehearsal, error) {
		return c.RehearseVolumeBackup(ctx, name, o.RehearsalRequest, progress, w)
	})
	if err != nil {
		return err
	}
	done, err := o.read.Emit(s, r)
	if !done {
		printRehearsal(s, r)
	}
	if err != nil || r.Outcome == api.RehearsalPassed {
		return err
	}
	return cli.ExitCode(cli.ExitNotPlaced)
}

func printRehearsal(s *cli.Session, r *api.Rehearsal) {
	quote := func(title, text string) {
		if text != "" {
			s.Print(title + "\n")
		}
		for line := range strings.Lines(strings.ReplaceAll(text, "\t", "  ")) {
			s.Print("  " + cli.Printable(strings.TrimRight(line, "\r\n")) + "\n")
		}
	}
	quote("The program's last output:", r.Log)
	quote("The command's output:", r.Output)
	if r.OutputCut > 0 {
		s.Print(fmt.Sprintf("That is only the end of the output: the first %s were cut\n", api.FormatBytes(r.OutputCut)))
	}
	round := func(d time.Duration) string { return brief.Duration(d.Round(100 * time.Millisecond)) }
	outcome := fmt.Sprintf("passed in %s, of which the restore took %s", round(r.Took), round(r.Restoring))
	if r.Outcome != api.RehearsalPassed {
		outcome = fmt.Sprintf("failed after %s: %s", round(r.Took), r.Failure)
	}
	s.Print(cli.Printable(fmt.Sprintf("The rehearsal of %s on %s %s", r.Instance, r.NodeName, outcome)) + "\n")
	for _, note := range r.Notes {
		s.Print(cli.Printable(note) + "\n")
	}
}

// lastRehearsal returns the age and the result of a volume's last rehearsal.
func lastRehearsal(f cli.Format, v *api.VolumeView) string {
	last := cmp.Or(v.Rehearsals.Failed, v.Rehearsals.Passed, v.Rehearsals.Undecided)
	if last.Outcome == "" {
		return "never"
	}
	return string(last.Outcome) + " " + f.Ago(last.Time)
}
