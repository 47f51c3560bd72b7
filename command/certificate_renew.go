package command

import (
	"context"
	"fmt"

	"cube/api"
)

func newCertificateRenew(m *Meta) *command {
	return &command{
		meta: m, name: "certificate renew", args: "<host>", min: 1, max: 1,
		synopsis: "Order a new automatic certificate now",
		description: `
Orders a certificate with a new private key. Cube renews certificates automatically, so you only need this command to
retry right after fixing a problem, or to replace a key. Rate limits still apply, and the old certificate is not
revoked.`,
		example: "$ cube certificate renew shop.example.com",
		run: func(ctx context.Context, s *session, args []string) error {
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			_, err = write(ctx, s, func(ctx context.Context, w api.WriteMeta) (struct{}, error) {
				return struct{}{}, cluster.RenewCertificate(ctx, args[0], w)
			})
			if err != nil {
				return failed(err, "renewing the certificate for %q", args[0])
			}
			s.print(fmt.Sprintf("Requested a new certificate for %s. To see the progress: cube route\n",
				printable(args[0])))
			return nil
		},
	}
}
