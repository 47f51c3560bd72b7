package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
	"cube/command/cli"
)

func newCertificateDelete(m *cli.Meta) *cli.Command {
	var yes bool
	return &cli.Command{
		Meta: m, Name: "certificate delete", Args: "<name>", Min: 1, Max: 1, Predict: cli.PredictCertificates,
		SecretArg: true,
		Synopsis:  "Delete a custom certificate",
		Description: `
Deletes a certificate and its private key. The certificate must not be in use. In a terminal, asks for confirmation
first.`,
		Example: "$ cube certificate delete shop",
		Flags:   func(f *flag.FlagSet) { f.BoolVar(&yes, "yes", false, "Skip the confirmation prompt.") },
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			err = s.Confirm(yes || !s.IsTerminal(), fmt.Sprintf("Delete certificate %q and its key?", args[0]))
			if err == nil {
				_, err = cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (struct{}, error) {
					return struct{}{}, cluster.DeleteCertificate(ctx, args[0], w)
				})
			}
			if err != nil {
				return cli.Failed(err, "deleting certificate %q", args[0])
			}
			s.Print(fmt.Sprintf("Deleted certificate %q\n", args[0]))
			return nil
		},
	}
}
