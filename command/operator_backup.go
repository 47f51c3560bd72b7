package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strconv"

	"cube/api"
)

func newBackupList(m *Meta) *command {
	var stores storesFlag
	var key recoveryKeyFlag
	var read readFlags
	return &command{
		meta: m, name: "operator backup list", synopsis: "List the verified backups",
		description: `
Lists the verified backups in all stores, newest first. Backups are encrypted, so those of another cluster need its
recovery key. For directory stores, the backups on the current leader are listed. Exits with code 1 if a store can't be
read.`,
		example: `
$ cube operator backup list
$ cube operator backup list -settings s.hcl -recovery-key key`,
		flags: func(f *flag.FlagSet) {
			stores.declare(f)
			key.declare(f)
			read.declareData(f)
		},
		run: showBackups(&read, "listing backups", printBackups,
			func(ctx context.Context, s *session, c api.Cluster) (*api.BackupList, error) {
				search, err := readBackupSearch(s, stores, key)
				if err != nil {
					return nil, err
				}
				return listBackups(ctx, c, search)
			}),
	}
}

func newBackupNow(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "operator backup now", synopsis: "Create and verify a backup now",
		description: `
Writes a backup to every store and waits until it is verified. The backup counts toward the 'keep' limit and resets the
backup interval. Exits with code 1 if any store fails.`,
		example: "$ cube operator backup now",
		flags:   read.declareData,
		run: showBackups(&read, "backing up", printNewBackups,
			func(ctx context.Context, s *session, c api.Cluster) (*api.BackupList, error) {
				if s.isTerminal() {
					fmt.Fprintln(s.Stderr, "Writing and verifying a backup...")
				}
				return write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.BackupList, error) {
					defer s.showWork(ctx, "writing the backup and its images")()
					return c.BackUp(ctx, w)
				})
			}),
	}
}

// showBackups is like readAndShow, but afterward reports each store that failed and sets the exit code.
func showBackups(r *readFlags, action string, show func(*session, format, *api.BackupList),
	read func(context.Context, *session, api.Cluster) (*api.BackupList, error),
) func(context.Context, *session, []string) error {
	return func(ctx context.Context, s *session, args []string) error {
		var list *api.BackupList
		err := readAndShow(r, action,
			func(ctx context.Context, s *session, c api.Cluster, _ []string) (_ *api.BackupList, err error) {
				list, err = read(ctx, s, c)
				return list, err
			}, show)(ctx, s, args)
		if err != nil {
			return err
		}
		for _, e := range list.Errors {
			err = exitCode(s.report(failed(errors.New(e.To+": "+e.Message), "%s", action)))
		}
		return err
	}
}

func printBackups(s *session, f format, list *api.BackupList) {
	if len(list.Backups) == 0 {
		if len(list.Errors) == 0 && list.Locked == 0 {
			s.print("No backups. To create one, run 'cube operator backup now'\n")
		}
		printLockedBackups(s, list)
		return
	}
	t := newTable("Name", "Verified", "Cluster", "Jobs", "Nodes", "Size", "Store")
	t.noTruncate = []string{"Name"}
	for _, b := range list.Backups {
		cluster := "other"
		if !b.Foreign {
			cluster = "this"
		}
		t.add(b.Name, f.ago(b.Verified), cluster, strconv.Itoa(b.Jobs), strconv.Itoa(b.Nodes), backupSize(b.Size), b.To)
	}
	s.printTable(f, t)
	printLockedBackups(s, list)
}

func printLockedBackups(s *session, list *api.BackupList) {
	if list.Locked > 0 {
		s.print("Left out " + countOf(list.Locked, "backup") + " with another key. Use -recovery-key to give that key.\n")
	}
}

func printNewBackups(s *session, _ format, list *api.BackupList) {
	for _, b := range list.Backups {
		s.print(printable(fmt.Sprintf("Verified backup %s in %s (%s)", b.Name, b.To, backupContents(b))) + "\n")
	}
}

func backupContents(b api.Backup) string {
	return countOf(b.Jobs, "job") + ", " + countOf(b.Nodes, "node")
}

func backupSize(bytes int64) string {
	if bytes < 1<<20 {
		return fmt.Sprintf("%d KiB", (bytes+1023)>>10)
	}
	return api.FormatMiB(bytes >> 20)
}

func readBackupSearch(s *session, stores storesFlag, keyFlag recoveryKeyFlag) (in api.BackupSearch, _ error) {
	key, err := keyFlag.read(s)
	if err != nil {
		return in, failed(err, "reading the recovery key")
	}
	if key != nil {
		in.RecoveryKey = key.RecoveryKey()
	}
	in.GivenStores, err = stores.read(s)
	if err != nil {
		return in, failed(err, "reading the settings")
	}
	return in, nil
}

func listBackups(ctx context.Context, c api.Cluster, in api.BackupSearch) (*api.BackupList, error) {
	if len(in.Stores) == 0 && in.RecoveryKey == "" {
		return c.ListBackups(ctx)
	}
	return c.FindBackups(ctx, in)
}
