package command

import (
	"context"
	"fmt"

	"cube/api"
)

func newBackupRestore(m *Meta) *command {
	var r restoreFlags
	return &command{
		meta: m, name: "operator backup restore", args: "<latest|name>", min: 1, max: 1,
		mayLoseData: true,
		synopsis:    "Restore the cluster's state from a backup",
		description: `
Replaces the state of the cluster with a backup. All changes made after the backup are lost, except for access control
changes. If the backup is damaged, nothing is changed.

If all servers are lost, start a new server with the same backup block, and restore "latest" with the old cluster's
recovery key. "latest" ignores the backups that the new, empty cluster has written in the meantime.`,
		example: `
$ cube operator backup restore -recovery-key key.txt latest
$ cube operator backup restore cube-20270104-130000-5e7e850c-0`,
		flags: r.declare,
		run: func(ctx context.Context, s *session, args []string) error {
			cluster, err := r.prepare(s)
			if err != nil {
				return err
			}
			name := args[0]
			if name == "latest" {
				if name, err = findLatestBackup(ctx, s, cluster); err != nil {
					return failed(err, "finding the latest backup")
				}
			}
			return r.confirmAndRestore(s, storedBackup(ctx, s, cluster, name))
		},
	}
}

// findLatestBackup returns the name of the latest backup. It also prints the backup's details for the user to confirm.
func findLatestBackup(ctx context.Context, s *session, c api.Cluster) (string, error) {
	list, err := c.ListBackups(ctx)
	if err != nil {
		return "", err
	}
	b, err := list.Latest()
	if err != nil {
		return "", err
	}
	s.print(printable(fmt.Sprintf("The latest backup is %s (%s, verified %s)", b.Name, backupContents(b),
		format{now: s.Now()}.ago(b.Verified))) + "\n")
	return b.Name, nil
}

func storedBackup(ctx context.Context, s *session, c api.Cluster, name string) restoreSource {
	return restoreSource{kind: "backup", name: name, question: "Replace the cluster state with this backup?",
		restore: func(confirm func() error, o api.RestoreOptions) error {
			err := confirm()
			if err == nil {
				defer s.showWork(ctx, "downloading the backup and its images")()
				err = c.RestoreBackup(ctx, name, o, s.writeMeta())
			}
			if err != nil {
				return failed(err, "restoring %q", name)
			}
			return nil
		}}
}
