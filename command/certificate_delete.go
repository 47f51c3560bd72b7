package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
)

func newCertificateDelete(m *Meta) *command {
	var yes bool
	return &command{
		meta: m, name: "certificate delete", args: "<name>", min: 1, max: 1, predict: predictCertificates,
		secretArg: true,
		synopsis:  "Delete a custom certificate",
		description: `
Deletes a certificate and its private key. The certificate must not be in use. In a terminal, asks for confirmation
first.`,
		example: "$ cube certificate delete shop",
		flags:   func(f *flag.FlagSet) { f.BoolVar(&yes, "yes", false, "Skip the confirmation prompt.") },
		run: func(ctx context.Context, s *session, args []string) error {
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			err = s.confirm(yes || !s.isTerminal(), fmt.Sprintf("Delete certificate %q and its key?", args[0]))
			if err == nil {
				_, err = write(ctx, s, func(ctx context.Context, w api.WriteMeta) (struct{}, error) {
					return struct{}{}, cluster.DeleteCertificate(ctx, args[0], w)
				})
			}
			if err != nil {
				return failed(err, "deleting certificate %q", args[0])
			}
			s.print(fmt.Sprintf("Deleted certificate %q\n", args[0]))
			return nil
		},
	}
}
