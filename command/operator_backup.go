package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strconv"

	"cube/api"
	"cube/command/cli"
)

func newBackupList(m *cli.Meta) *cli.Command {
	var stores storesFlag
	var key cli.RecoveryKeyFlag
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "operator backup list", Synopsis: "List the verified backups",
		Description: `
Lists the verified backups in all stores, newest first. Backups are encrypted, so those of another cluster need its
recovery key. For directory stores, the backups on the current leader are listed. Exits with code 1 if a store can't be
read.`,
		Example: `
$ cube operator backup list
$ cube operator backup list -settings s.hcl -recovery-key key`,
		Flags: func(f *flag.FlagSet) {
			stores.declare(f)
			key.Declare(f)
			read.DeclareData(f)
		},
		Run: showBackups(&read, "listing backups", printBackups,
			func(ctx context.Context, s *cli.Session, c api.Cluster) (*api.BackupList, error) {
				search, err := readBackupSearch(s, stores, key)
				if err != nil {
					return nil, err
				}
				return listBackups(ctx, c, search)
			}),
	}
}

func newBackupNow(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "operator backup now", Synopsis: "Create and verify a backup now",
		Description: `
Writes a backup to every store and waits until it is verified. The backup counts toward the 'keep' limit and resets the
backup interval. Exits with code 1 if any store fails.`,
		Example: "$ cube operator backup now",
		Flags:   read.DeclareData,
		Run: showBackups(&read, "backing up", printNewBackups,
			func(ctx context.Context, s *cli.Session, c api.Cluster) (*api.BackupList, error) {
				if s.IsTerminal() {
					fmt.Fprintln(s.Stderr, "Writing and verifying a backup...")
				}
				return cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.BackupList, error) {
					defer s.ShowWork(ctx, "writing the backup and its images")()
					return c.BackUp(ctx, w)
				})
			}),
	}
}

// showBackups is like cli.ReadAndShow, but afterward reports each store that failed and sets the exit code.
func showBackups(r *cli.ReadFlags, action string, show func(*cli.Session, cli.Format, *api.BackupList),
	read func(context.Context, *cli.Session, api.Cluster) (*api.BackupList, error),
) func(context.Context, *cli.Session, []string) error {
	return func(ctx context.Context, s *cli.Session, args []string) error {
		var list *api.BackupList
		fetch := func(ctx context.Context, s *cli.Session, c api.Cluster, _ []string) (_ *api.BackupList, err error) {
			list, err = read(ctx, s, c)
			return list, err
		}
		fetchAndPrint := cli.ReadAndShow(r, action, fetch, show)
		err := fetchAndPrint(ctx, s, args)
		if err != nil {
			return err
		}
		for _, e := range list.Errors {
			failure := cli.Failed(errors.New(e.To+": "+e.Message), "%s", action)
			err = cli.ExitCode(s.Report(failure))
		}
		return err
	}
}

func printBackups(s *cli.Session, f cli.Format, list *api.BackupList) {
	if len(list.Backups) == 0 {
		if len(list.Errors) == 0 && list.Locked == 0 {
			s.Print("No backups. To create one, run 'cube operator backup now'\n")
		}
		printLockedBackups(s, list)
		return
	}
	t := cli.NewTable("Name", "Verified", "Cluster", "Jobs", "Nodes", "Size", "Store")
	t.NoTruncate = []string{"Name"}
	for _, b := range list.Backups {
		cluster := "other"
		if !b.Foreign {
			cluster = "this"
		}
		t.Add(b.Name, f.Ago(b.Verified), cluster, strconv.Itoa(b.Jobs), strconv.Itoa(b.Nodes), backupSize(b.Size), b.To)
	}
	s.PrintTable(f, t)
	printLockedBackups(s, list)
}

func printLockedBackups(s *cli.Session, list *api.BackupList) {
	if list.Locked > 0 {
		s.Print("Left out " + cli.CountOf(list.Locked, "backup") +
			" with another key. Use -recovery-key to give that key.\n")
	}
}

func printNewBackups(s *cli.Session, _ cli.Format, list *api.BackupList) {
	for _, b := range list.Backups {
		s.Print(cli.Printable(fmt.Sprintf("Verified backup %s in %s (%s)", b.Name, b.To, backupContents(b))) + "\n")
	}
}

func backupContents(b api.Backup) string {
	return cli.CountOf(b.Jobs, "job") + ", " + cli.CountOf(b.Nodes, "node")
}

func backupSize(bytes int64) string {
	if bytes < 1<<20 {
		return fmt.Sprintf("%d KiB", (bytes+1023)>>10)
	}
	return api.FormatMiB(bytes >> 20)
}

func readBackupSearch(s *cli.Session, stores storesFlag, keyFlag cli.RecoveryKeyFlag) (in api.BackupSearch, _ error) {
	key, err := keyFlag.Read(s)
	if err != nil {
		return in, cli.Failed(err, "reading the recovery key")
	}
	if key != nil {
		in.RecoveryKey = key.RecoveryKey()
	}
	in.GivenStores, err = stores.read(s)
	if err != nil {
		return in, cli.Failed(err, "reading the settings")
	}
	return in, nil
}

func listBackups(ctx context.Context, c api.Cluster, in api.BackupSearch) (*api.BackupList, error) {
	if len(in.Stores) == 0 && in.RecoveryKey == "" {
		return c.ListBackups(ctx)
	}
	return c.FindBackups(ctx, in)
}
