package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
	"cube/command/cli"
)

func newSecretDelete(m *cli.Meta) *cli.Command {
	var yes bool
	return &cli.Command{
		Meta: m, Name: "secret delete", Args: "<name>", Min: 1, Max: 1, Predict: cli.PredictSecrets,
		SecretArg: true,
		Synopsis:  "Delete a secret",
		Description: `
Deletes all versions of a secret. The secret must not be in use. In a terminal, asks for confirmation first.`,
		Example: "$ cube secret delete db-password",
		Flags:   func(f *flag.FlagSet) { f.BoolVar(&yes, "yes", false, "Skip the confirmation prompt.") },
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			err = s.Confirm(yes || !s.IsTerminal(), fmt.Sprintf("Delete secret %q and all its versions?", args[0]))
			if err == nil {
				_, err = cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (struct{}, error) {
					return struct{}{}, cluster.DeleteSecret(ctx, args[0], w)
				})
			}
			if err != nil {
				return cli.Failed(err, "deleting secret %q", args[0])
			}
			s.Print(fmt.Sprintf("Deleted secret %q\n", args[0]))
			return nil
		},
	}
}
