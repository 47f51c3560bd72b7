package command

import (
	"context"
	"fmt"

	"cube/api"
	"cube/command/cli"
)

func newCertificateRenew(m *cli.Meta) *cli.Command {
	return &cli.Command{
		Meta: m, Name: "certificate renew", Args: "<host>", Min: 1, Max: 1,
		Synopsis: "Order a new automatic certificate now",
		Description: `
Orders a certificate with a new private key. Cube renews certificates automatically, so you only need this command to
retry right after fixing a problem, or to replace a key. Rate limits still apply, and the old certificate is not
revoked.`,
		Example: "$ cube certificate renew shop.example.com",
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			_, err = cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (struct{}, error) {
				return struct{}{}, cluster.RenewCertificate(ctx, args[0], w)
			})
			if err != nil {
				return cli.Failed(err, "renewing the certificate for %q", args[0])
			}
			s.Print(fmt.Sprintf("Requested a new certificate for %s. To see the progress: cube route\n",
				cli.Printable(args[0])))
			return nil
		},
	}
}
