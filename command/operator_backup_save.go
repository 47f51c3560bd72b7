package command

import (
	"context"
	"errors"
	"fmt"
	"io"

	"cube/api"
	"cube/api/rest"
	"cube/command/cli"
)

func newBackupSave(m *cli.Meta) *cli.Command {
	return &cli.Command{
		Meta: m, Name: "operator backup save", Args: "<file>", Min: 1, Max: 1, Predict: cli.PredictFiles,
		Synopsis: "Save the cluster's state to a file",
		Description: `
Saves the state of the cluster to a file. Use - for standard output. The file is created only when the backup is
complete. Secrets in the backup are encrypted, but job definitions are not.

To restore the backup on new servers, you also need the key from 'cube operator recovery-key'.`,
		Example: "$ cube operator backup save cube.snap",
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			body, err := cluster.SaveSnapshot(ctx)
			if err != nil {
				return cli.Failed(err, "saving a backup")
			}
			defer body.Close()
			if args[0] == "-" {
				if _, err := io.Copy(s.Stdout, body); err != nil {
					return cli.Failed(err, "saving a backup")
				}
				return nil
			}
			n, err := cli.SaveFile(args[0], body)
			for try := 0; errors.Is(err, io.ErrUnexpectedEOF) && try < rest.MaxInterruptions; try++ {
				n, err = retrySave(ctx, s, cluster, args[0])
			}
			if err != nil {
				return cli.Failed(err, "saving backup to %q", args[0])
			}
			fmt.Fprintf(s.Stdout, "Saved backup to %s (%d bytes)\n", cli.Printable(args[0]), n)
			s.Print("To restore it on new servers, you need the key from 'cube operator recovery-key'. Store the key separately.\n")
			return nil
		},
	}
}

// retrySave starts over after the leader has failed during a download.
func retrySave(ctx context.Context, s *cli.Session, c api.Cluster, path string) (int64, error) {
	body, err := cli.Retry(ctx, s, cli.ServersAway, func() (io.ReadCloser, error) { return c.SaveSnapshot(ctx) })
	if err != nil {
		return 0, err
	}
	defer body.Close()
	return cli.SaveFile(path, body)
}
