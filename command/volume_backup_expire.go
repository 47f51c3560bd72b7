package command

import (
	"context"
	"flag"

	"cube/api"
)

func newVolumeBackupExpire(m *Meta) *command {
	var r api.VolumeBackupExpiry
	return &command{
		meta: m, name: "volume backup expire", args: "<volume> <backup|all>", min: 2, max: 2, predict: predictVolumes,
		namespaced: true,
		synopsis:   "Let backups expire early",
		description: `
Shortens the time for which one or all of a volume's backups are protected, and deletes those that have then expired.
The newest 'keep' backups always stay. Only an administrator can do this, and it can't be undone.`,
		example: `
$ cube volume backup expire db-data 4f2a91c0
$ cube volume backup expire -after 48h db-data all`,
		flags: func(f *flag.FlagSet) {
			declareBackupInstance(f, &r.VolumeBackupSelector)
			f.DurationVar(&r.After, "after", 0, "`Age` at which the backups expire. By default, they expire now.")
		},
		run: onVolumeBackups(&readFlags{}, "expiring the backups of volume",
			func(ctx context.Context, s *session, c api.Cluster, name string, rest []string) error {
				r.Backup = rest[0]
				changed, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) ([]api.VolumeBackup, error) {
					defer s.showWork(ctx, "deleting expired backups")()
					return c.ExpireVolumeBackups(ctx, name, r, w)
				})
				if err == nil {
					s.print(printable("Shortened the expiry of "+countOf(len(changed), "backup")+
						". To see what is left, run 'cube volume backup list "+name+"'") + "\n")
				}
				return err
			}),
	}
}
