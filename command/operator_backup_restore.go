package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"cube/api"
	"cube/command/cli"
)

func newBackupRestore(m *cli.Meta) *cli.Command {
	var r restoreFlags
	return &cli.Command{
		Meta: m, Name: "operator backup restore", Args: "<latest|name|file>", Min: 1, Max: 1, Predict: cli.PredictFiles,
		ReadsInput: true,
		Synopsis:   "Restore the cluster's state from a backup",
		Description: `
Restores a backup on new servers. The cluster starts on hold: this command waits for the nodes, shows how they differ
from the backup, and asks whether to go on, like 'cube operator resume'. Until then, you can restore another backup.
A backup that is damaged or uses a newer format changes nothing.

"latest" and the names from 'cube operator backup list' select a backup in the cluster's stores. Anything else is a file
on this computer, or - for standard input.

If all servers are lost, start a new one, and restore "latest" with the old cluster's recovery key and -settings. The
restored cluster keeps the keys in that file, and gets its other settings from the backup. During the hold, it writes to
no store, calls no webhook and changes no DNS. A file needs the key too, but no store. The old nodes then reconnect on
their own.

To take a running cluster back, stop all of its servers, move the directory "server" out of their data directories, and
start them as new ones.`,
		Example: `
$ cube operator backup restore -settings s.hcl -recovery-key key latest
$ cube operator backup restore cube-20270104-130000-5e7e850c-0
$ cube operator backup restore -recovery-key key.txt -hold cube.snap`,
		Flags: r.declare,
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			cluster, err := r.prepare(s)
			if err != nil {
				return err
			}
			name := args[0]
			if stored, ok := strings.CutSuffix(filepath.Base(name), ".state"); ok && isStoredBackup(stored) {
				return fmt.Errorf("%s is a part of a store, and is encrypted. Restore it by its name, %s, with -settings and -recovery-key", name, stored)
			}
			if !isStoredBackup(name) {
				if r.stores.file != "" {
					return fmt.Errorf("-settings only applies to a backup in a store, but %s would be a file. Use latest, or a name from 'cube operator backup list'", name)
				}
				return r.restoreAndResume(ctx, s, cluster, &restoreSource{name: name})
			}
			if info, err := os.Stat(name); err == nil && !info.IsDir() {
				return fmt.Errorf("%s could be a stored backup or the file with that name. For the file, use ./%[1]s. For the stored backup, run this command in another directory", name)
			}
			if r.options.WithoutKey {
				return errors.New("a backup in a store is encrypted, so it needs its recovery key. -without-recovery-key only applies to a file from 'cube operator backup save'")
			}
			if name == "latest" {
				in := api.BackupSearch{GivenStores: r.options.GivenStores, RecoveryKey: r.options.RecoveryKey}
				name, err = findLatestBackup(ctx, s, cluster, in)
				if err != nil {
					return cli.Failed(err, "finding the latest backup")
				}
			}
			return r.restoreAndResume(ctx, s, cluster, &restoreSource{name: name, stored: true})
		},
	}
}

// isStoredBackup only looks at the form of the argument. If it fell back from one source to the other, a mistake could
// restore the wrong state.
func isStoredBackup(name string) bool {
	return name == "latest" || regexp.MustCompile(`^cube-\d{8}-\d{6}-[0-9a-f]{8}-\d+$`).MatchString(name)
}

// findLatestBackup returns the name of the latest backup. It also prints the backup's details for the user to confirm.
func findLatestBackup(ctx context.Context, s *cli.Session, c api.Cluster, in api.BackupSearch) (string, error) {
	list, err := listBackups(ctx, c, in)
	if err != nil {
		return "", err
	}
	b, err := list.Latest()
	if err != nil {
		return "", err
	}
	verified := cli.Format{Now: s.Now()}.Ago(b.Verified)
	line := fmt.Sprintf("The latest backup is %s (%s, verified %s)", b.Name, backupContents(b), verified)
	s.Print(cli.Printable(line) + "\n")
	if in.RecoveryKey == "" { // A new server may have written backups of its own, beside those that the user wants.
		printLockedBackups(s, list)
	}
	return b.Name, nil
}

// restoreSource is a backup in a file or in a store.
type restoreSource struct {
	name   string // a backup's name, a path, or "-" for standard input
	stored bool
	body   io.ReadCloser // set by open, unless the backup is in a store
}

// open opens the file. The servers read a stored backup themselves.
func (b *restoreSource) open(s *cli.Session) error {
	if b.stored {
		return nil
	}
	if b.isStdin() {
		b.body = io.NopCloser(s.Stdin)
		return nil
	}
	file, err := cli.OpenFile(b.name)
	if err != nil {
		return cli.Failed(err, "reading backup file %q", b.name)
	}
	b.body = file
	return nil
}

func (b *restoreSource) close() {
	if b.body != nil {
		b.body.Close()
	}
}

func (b *restoreSource) isStdin() bool { return b.name == "-" }

// send asks the servers to restore the backup. Callers must not retry after an unknown outcome: the restore may have
// succeeded despite the error, so the user has to decide.
func (b *restoreSource) send(ctx context.Context, s *cli.Session, c api.Cluster, o api.RestoreOptions) error {
	if !b.stored {
		return uploadSnapshot(ctx, s, c, b.body, o)
	}
	defer s.ShowWork(ctx, "downloading the backup and its images")()
	return cli.WriteOnce(ctx, s, func(w api.WriteMeta) error { return c.RestoreBackup(ctx, b.name, o, w) })
}

// uploadSnapshot restores a snapshot. Unless it comes from a pipe, it is sent again if the leader changes meanwhile.
func uploadSnapshot(ctx context.Context, s *cli.Session, c api.Cluster, body io.Reader, o api.RestoreOptions) error {
	if file, ok := body.(*os.File); ok {
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			return cli.WriteOnce(ctx, s, func(w api.WriteMeta) error {
				return c.RestoreSnapshot(ctx, io.NewSectionReader(file, 0, info.Size()), o, w)
			})
		}
	}
	return c.RestoreSnapshot(ctx, body, o, s.WriteMeta())
}
