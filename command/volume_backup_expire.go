package command

import (
	"context"
	"flag"

	"cube/api"
	"cube/command/cli"
)

func newVolumeBackupExpire(m *cli.Meta) *cli.Command {
	var r api.VolumeBackupExpiry
	return &cli.Command{
		Meta: m, Name: "volume backup expire", Args: "<volume> <backup|all>", Min: 2, Max: 2,
		Predict:    cli.PredictVolumes,
		Namespaced: true,
		Synopsis:   "Let backups expire early",
		Description: `
Shortens the time for which one or all of a volume's backups are protected, and deletes those that have then expired.
The newest 'keep' backups always stay. Only an administrator can do this, and it can't be undone.`,
		Example: `
$ cube volume backup expire db-data 4f2a91c0
$ cube volume backup expire -after 2d db-data all`,
		Flags: func(f *flag.FlagSet) {
			declareBackupInstance(f, &r.VolumeBackupSelector)
			cli.DurationVar(f, &r.After, "after", 0, "`Age` at which the backups expire. By default, they expire now.")
		},
		Run: onVolumeBackups(&cli.ReadFlags{}, "expiring the backups of volume",
			func(ctx context.Context, s *cli.Session, c api.Cluster, name string, rest []string) error {
				r.Backup = rest[0]
				changed, err := cli.Write(ctx, s,
					func(ctx context.Context, w api.WriteMeta) ([]api.VolumeBackup, error) {
						defer s.ShowWork(ctx, "deleting expired backups")()
						return c.ExpireVolumeBackups(ctx, name, r, w)
					})
				if err == nil {
					s.Print(cli.Printable("Shortened the expiry of "+cli.CountOf(len(changed), "backup")+
						". To see what is left, run 'cube volume backup list "+name+"'") + "\n")
				}
				return err
			}),
	}
}
