package command

import (
	"context"
	"fmt"

	"cube/api"
	"cube/command/cli"
)

func newTokenRevoke(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "token revoke", Args: "<name or ID>", Min: 1, Max: 1,
		Synopsis: "Revoke a token, login or invitation",
		Description: `
Revokes a token and ends the log streams and exec sessions that use it. If you specify a user name, all of that user's
logins and invitations are revoked. Users keep their roles until you run 'cube access revoke'. If you revoke an unused
invitation, its role is never granted.

Tasks with an api block get new tokens, if the holder could have copied theirs. They keep running.`,
		Example: `
$ cube token revoke deploy
$ cube token revoke 5e7e850c`,
		Flags: read.DeclareData,
		Run: cli.ReadAndShow(&read, "revoking token %q",
			func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) ([]api.Token, error) {
				return cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) ([]api.Token, error) {
					return c.RevokeTokens(ctx, args[0], w)
				})
			},
			func(s *cli.Session, f cli.Format, revoked []api.Token) {
				if len(revoked) == 0 {
					s.Print(notSignedIn)
				}
				for _, t := range revoked {
					fmt.Fprintln(s.Stdout, revokedText(f, t))
				}
			}),
	}
}

const notSignedIn = "Nobody is signed in under that name: compare it with 'cube token list'. Any task tokens that they could have copied were replaced\n"

func revokedText(f cli.Format, t api.Token) string {
	return fmt.Sprintf("Revoked %s token %s (%s)", t.Kind, f.ID(t.ID), cli.Printable(t.Name))
}
