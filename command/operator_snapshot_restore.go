package command

import (
	"context"
	"io"

	"cube/api"
)

func newSnapshotRestore(m *Meta) *command {
	var r restoreFlags
	return &command{
		meta: m, name: "operator snapshot restore", args: "<file>", min: 1, max: 1, predict: predictFiles,
		mayLoseData: true,
		readsInput:  true,
		synopsis:    "Restore the cluster's state from a file",
		description: `
Replaces the state of the cluster with a snapshot. Use - for standard input. All changes made after the snapshot are
lost, except for access control changes. If the snapshot is corrupt or uses a newer format, nothing is changed.

To restore a snapshot on new servers, you need the old cluster's recovery key. The old nodes then reconnect on their
own.`,
		example: `
$ cube operator snapshot restore cube.snap
$ cube operator snapshot restore -recovery-key key.txt cube.snap`,
		flags: r.declare,
		run: func(ctx context.Context, s *session, args []string) error {
			cluster, err := r.prepare(s)
			if err != nil {
				return err
			}
			return r.confirmAndRestore(s, snapshotFile(ctx, s, cluster, args[0]))
		},
	}
}

// snapshotFile returns a source that uploads the file at path, or standard input if path is "-".
func snapshotFile(ctx context.Context, s *session, c api.Cluster, path string) restoreSource {
	return restoreSource{kind: "snapshot", name: path, once: path == "-",
		question: "Replace the cluster state with this snapshot?",
		restore: func(confirm func() error, o api.RestoreOptions) (err error) {
			body := io.NopCloser(s.Stdin)
			if path != "-" {
				if body, err = openFile(path); err != nil {
					return failed(err, "reading snapshot %q", path)
				}
			}
			defer body.Close()
			if err = confirm(); err == nil {
				err = c.RestoreSnapshot(ctx, body, o, s.writeMeta())
			}
			if err != nil {
				return failed(err, "restoring %q", path)
			}
			return nil
		}}
}
