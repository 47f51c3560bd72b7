package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"

	"cube/api"
	"cube/internal/seal"
)

type restoreFlags struct {
	yes     bool
	keyFile string
	options api.RestoreOptions
}

func newSnapshotRestore(m *Meta) *command {
	var r restoreFlags
	return &command{
		meta: m, name: "operator snapshot restore", args: "<file>", min: 1, max: 1, predict: predictFiles,
		readsInput: true,
		synopsis:   "Restore the cluster's state from a file",
		description: `
Replaces the state of the cluster with a snapshot. Use - for standard input. All changes made after the snapshot are
lost, except for access control changes. If the snapshot is corrupt or uses a newer format, nothing is changed.

To restore a snapshot on new servers, you need the old cluster's recovery key. The old nodes then reconnect on their
own.`,
		example: `
$ cube operator snapshot restore cube.snap
$ cube operator snapshot restore -recovery-key key.txt cube.snap`,
		flags: func(f *flag.FlagSet) {
			f.BoolVar(&r.yes, "yes", false, "Do not ask for confirmation.")
			f.StringVar(&r.keyFile, "recovery-key", "",
				"`File` with the recovery key. Default: the key in the CUBE_RECOVERY_KEY environment variable.")
			f.BoolVar(&r.options.WithoutKey, "without-recovery-key", false,
				"Restore another cluster's snapshot without its secrets and certificates.")
		},
		run: func(ctx context.Context, s *session, args []string) error { return r.run(ctx, s, args[0]) },
	}
}

func (r *restoreFlags) run(ctx context.Context, s *session, path string) error {
	cluster, err := s.cluster()
	if err != nil {
		return err
	}
	if err := r.readKey(s); err != nil {
		return failed(err, "reading the recovery key")
	}
	err = r.restore(ctx, s, cluster, path, "Replace the cluster state with this snapshot?")
	var noKey *api.Error
	if errors.As(err, &noKey) && noKey.Code == api.CodeConflict {
		if r.yes || path == "-" {
			return failed(fmt.Errorf("%w. Use -recovery-key, or use -without-recovery-key to restore everything else",
				noKey),
				"restoring %q", path)
		}
		fmt.Fprintf(s.Stdout, "Warning: %s. If you have the key, use -recovery-key.\n", printable(noKey.Message))
		r.options.WithoutKey = true
		err = r.restore(ctx, s, cluster, path, "Restore the snapshot without the key?")
	}
	if err == nil {
		fmt.Fprintf(s.Stdout, "Restored snapshot %s\n", printable(path))
	}
	return err
}

func (r *restoreFlags) restore(ctx context.Context, s *session, c api.Cluster, path, question string) (err error) {
	body := io.NopCloser(s.Stdin)
	if path != "-" {
		if body, err = openFile(path); err != nil {
			return failed(err, "reading snapshot %q", path)
		}
	}
	defer body.Close()
	if err = s.confirm(r.yes, question); err == nil {
		// Don't retry automatically. The restore may have succeeded despite the error, so let the user decide.
		err = c.RestoreSnapshot(ctx, body, r.options, api.WriteMeta{RequestID: newRequestID()})
	}
	if err != nil {
		return failed(err, "restoring %q", path)
	}
	return nil
}

func (r *restoreFlags) readKey(s *session) (err error) {
	text := s.Getenv("CUBE_RECOVERY_KEY")
	if _, err := seal.ParseRecoveryKey(r.keyFile); err == nil {
		return errors.New("other users can see command-line arguments. Put the key in a file or in CUBE_RECOVERY_KEY")
	}
	if r.keyFile != "" {
		if text, err = readKeyFile(r.keyFile); err != nil {
			return err
		}
	} else if text == "" {
		return nil
	}
	key, err := seal.ParseRecoveryKey(text)
	if err == nil {
		r.options.RecoveryKey = key.RecoveryKey()
	}
	return err
}
