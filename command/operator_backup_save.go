package command

import (
	"context"
	"errors"
	"fmt"
	"io"

	"cube/api"
	"cube/api/rest"
)

func newBackupSave(m *Meta) *command {
	return &command{
		meta: m, name: "operator backup save", args: "<file>", min: 1, max: 1, predict: predictFiles,
		synopsis: "Save the cluster's state to a file",
		description: `
Saves the state of the cluster to a file. Use - for standard output. The file is created only when the backup is
complete. Secrets in the backup are encrypted, but job definitions are not.

To restore the backup on new servers, you also need the key from 'cube operator recovery-key'.`,
		example: "$ cube operator backup save cube.snap",
		run: func(ctx context.Context, s *session, args []string) error {
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			body, err := cluster.SaveSnapshot(ctx)
			if err != nil {
				return failed(err, "saving a backup")
			}
			defer body.Close()
			if args[0] == "-" {
				if _, err := io.Copy(s.Stdout, body); err != nil {
					return failed(err, "saving a backup")
				}
				return nil
			}
			n, err := saveFile(args[0], body)
			for try := 0; errors.Is(err, io.ErrUnexpectedEOF) && try < rest.MaxInterruptions; try++ {
				n, err = saveAgain(ctx, s, cluster, args[0])
			}
			if err != nil {
				return failed(err, "saving backup to %q", args[0])
			}
			fmt.Fprintf(s.Stdout, "Saved backup to %s (%d bytes)\n", printable(args[0]), n)
			s.print("To restore it on new servers, you need the key from 'cube operator recovery-key'. Store the key separately.\n")
			return nil
		},
	}
}

// saveAgain starts over after the leader has failed during a download.
func saveAgain(ctx context.Context, s *session, c api.Cluster, path string) (int64, error) {
	body, err := retry(ctx, s, serversAway, func() (io.ReadCloser, error) { return c.SaveSnapshot(ctx) })
	if err != nil {
		return 0, err
	}
	defer body.Close()
	return saveFile(path, body)
}
