package command

import (
	"context"
	"errors"
	"flag"

	"cube/api"
	"cube/command/cli"
)

func newAgentTakeOver(m *cli.Meta) *cli.Command {
	var dataDir string
	var machineIsOff bool
	var consent api.Consent
	return &cli.Command{
		Meta: m, Name: "agent take-over", Offline: true,
		Synopsis: "Let this copy of a machine replace the original",
		Description: `
A machine that was booted from a snapshot of another one waits, and runs nothing. If the original is lost, run this
command on the copy. It then takes the original's place in the cluster, with the data that it has. Whatever the original
has written since the snapshot stays on the original's disk. If the original returns, it waits in turn,
unless it is the only server: never start that again.

If the volumes have newer backups, the command names them and refuses. You can then restore those with
'cube node recover' instead, or accept the older data.

The command needs no server, so it also lets a machine start whose new address no server can confirm.
To keep both machines, start the copy's agent once with -new-identity instead.`,
		Example: "$ cube agent take-over -machine-is-off",
		Flags: func(f *flag.FlagSet) {
			f.StringVar(&dataDir, "data-dir", "",
				"The agent's data `directory`. Default: that of the package's service, or else that of 'cube agent'.")
			f.Func("accept-loss", "`Name` of a volume that may go on with data older than its backup. Can be repeated.",
				cli.AppendNames(&consent.Loss))
			f.BoolVar(&machineIsOff, "machine-is-off", false, "State that the original is switched off or destroyed.")
		},
		Run: func(ctx context.Context, s *cli.Session, _ []string) error {
			if !machineIsOff {
				return errors.New("tasks would go on with this copy's older data, without what the original has written since. Switch the original off, and repeat the command with -machine-is-off")
			}
			message, err := s.TakeOver(ctx, dataDir, consent)
			if err != nil {
				return cli.Failed(err, "taking over")
			}
			s.Print(message + "\n")
			return nil
		},
	}
}
