package command

import (
	"context"
	"fmt"

	"cube/api"
)

func newTokenRevoke(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "token revoke", args: "<name or ID>", min: 1, max: 1,
		synopsis: "Revoke a token, login or invitation",
		description: `
Revokes a token and ends the log streams and exec sessions that use it. If you specify a user name, all of that user's
logins and invitations are revoked. Users keep their roles until you run 'cube access revoke'. If you revoke an unused
invitation, its role is never granted.

Tasks with an api block get new tokens, if the holder could have copied theirs. They keep running.`,
		example: `
$ cube token revoke deploy
$ cube token revoke 5e7e850c`,
		flags: read.declareData,
		run: readAndShow(&read, "revoking token %q",
			func(ctx context.Context, s *session, c api.Cluster, args []string) ([]api.Token, error) {
				return write(ctx, s, func(ctx context.Context, w api.WriteMeta) ([]api.Token, error) {
					return c.RevokeTokens(ctx, args[0], w)
				})
			},
			func(s *session, f format, revoked []api.Token) {
				if len(revoked) == 0 {
					s.print(notSignedIn)
				}
				for _, t := range revoked {
					fmt.Fprintln(s.Stdout, revokedText(f, t))
				}
			}),
	}
}

const notSignedIn = "Nobody is signed in under that name: compare it with 'cube token list'. Any task tokens that they could have copied were replaced\n"

func revokedText(f format, t api.Token) string {
	return fmt.Sprintf("Revoked %s token %s (%s)", t.Kind, f.id(t.ID), printable(t.Name))
}
