package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
)

func newSecretDelete(m *Meta) *command {
	var yes bool
	return &command{
		meta: m, name: "secret delete", args: "<name>", min: 1, max: 1, predict: predictSecrets,
		secretArg: true,
		synopsis:  "Delete a secret",
		description: `
Deletes all versions of a secret. The secret must not be in use. In a terminal, asks for confirmation first.`,
		example: "$ cube secret delete db-password",
		flags:   func(f *flag.FlagSet) { f.BoolVar(&yes, "yes", false, "Skip the confirmation prompt.") },
		run: func(ctx context.Context, s *session, args []string) error {
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			err = s.confirm(yes || !s.isTerminal(), fmt.Sprintf("Delete secret %q and all its versions?", args[0]))
			if err == nil {
				_, err = write(ctx, s, func(ctx context.Context, w api.WriteMeta) (struct{}, error) {
					return struct{}{}, cluster.DeleteSecret(ctx, args[0], w)
				})
			}
			if err != nil {
				return failed(err, "deleting secret %q", args[0])
			}
			s.print(fmt.Sprintf("Deleted secret %q\n", args[0]))
			return nil
		},
	}
}
