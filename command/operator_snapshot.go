package command

import (
	"context"
	"flag"
	"fmt"
	"io"

	"cube/api"
)

func newSnapshotSave(m *Meta) *command {
	return &command{
		meta: m, name: "operator snapshot save", args: "<file>", min: 1, max: 1, predict: predictFiles,
		synopsis: "Save the cluster's state to a file",
		description: `
Saves the state of the cluster to a file. Use - for standard output. The file is created only when the snapshot is
complete. It contains the variables and environment of all jobs, so store it securely.`,
		example: "$ cube operator snapshot save cube.snap",
		run: func(ctx context.Context, s *session, args []string) error {
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			body, err := cluster.SaveSnapshot(ctx)
			if err != nil {
				return failed(err, "saving a snapshot")
			}
			defer body.Close()
			if args[0] == "-" {
				if _, err := io.Copy(s.Stdout, body); err != nil {
					return failed(err, "saving a snapshot")
				}
				return nil
			}
			n, err := saveFile(args[0], body)
			if err != nil {
				return failed(err, "saving snapshot to %q", args[0])
			}
			fmt.Fprintf(s.Stdout, "Saved snapshot to %s (%d bytes)\n", printable(args[0]), n)
			return nil
		},
	}
}

func newSnapshotRestore(m *Meta) *command {
	var yes bool
	return &command{
		meta: m, name: "operator snapshot restore", args: "<file>", min: 1, max: 1, predict: predictFiles,
		readsInput: true,
		synopsis:   "Restore the cluster's state from a file",
		description: `
Replaces the state of the cluster with a snapshot. Use - for standard input. All changes made after the snapshot are
lost. If the snapshot is corrupt or uses a newer format, nothing is changed.`,
		example: "$ cube operator snapshot restore cube.snap",
		flags:   func(f *flag.FlagSet) { f.BoolVar(&yes, "yes", false, "Do not ask for confirmation.") },
		run: func(ctx context.Context, s *session, args []string) error {
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			open := func() (io.ReadCloser, error) { return io.NopCloser(s.Stdin), nil }
			if args[0] != "-" {
				open = func() (io.ReadCloser, error) { return openFile(args[0]) }
			}
			body, err := open()
			if err != nil {
				return failed(err, "reading snapshot %q", args[0])
			}
			defer body.Close()
			if err := s.confirm(yes, "Replace the cluster state with this snapshot?"); err != nil {
				return failed(err, "restoring %q", args[0])
			}
			// Don't retry automatically. The restore may have succeeded despite the error, so let the user decide.
			if err := cluster.RestoreSnapshot(ctx, body,
				api.WriteMeta{RequestID: newRequestID()}); err != nil {
				return failed(err, "restoring %q", args[0])
			}
			fmt.Fprintf(s.Stdout, "Restored snapshot %s\n", printable(args[0]))
			return nil
		},
	}
}
