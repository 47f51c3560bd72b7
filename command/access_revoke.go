package command

import (
	"cmp"
	"context"
	"flag"
	"fmt"

	"cube/api"
)

func newAccessRevoke(m *Meta) *command {
	var read readFlags
	var r api.RevokeRequest
	return &command{
		meta: m, name: "access revoke", args: "<who> [<role>]", min: 1, max: 2,
		synopsis: "Revoke a user's roles",
		description: `
Revokes all roles of a person, token or local user, or only the given role. That user's open event streams, log streams
and exec sessions are closed. The user's jobs keep running.

Unused invitations for these roles are revoked too. A person who loses their last role also loses their logins, and
needs a new invitation. To change someone's role, grant the new one first.`,
		example: `
$ cube access revoke unix:bob
$ cube access revoke alice developer -namespace shop`,
		flags: func(f *flag.FlagSet) {
			declareGrantNamespace(f, &r.Namespace, "Only revoke roles that were granted for this `namespace`.")
			read.declareData(f)
		},
		run: func(ctx context.Context, s *session, args []string) error {
			if r.Who = args[0]; len(args) > 1 {
				r.Role = api.AccessRole(args[1])
			}
			if err := cmp.Or(read.check(), r.Check()); err != nil {
				return err
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			out, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.Revocation, error) {
				return cluster.RevokeRoles(ctx, r, w)
			})
			if err != nil {
				return failed(err, "revoking roles")
			}
			if done, err := read.emit(s, out); done {
				return err
			}
			for _, g := range out.Revoked {
				s.print(printable(fmt.Sprintf("Revoked the role %s from %s", g.Summary(), g.Who)) + "\n")
			}
			for _, t := range out.Tokens {
				s.print(revokedText(format{}, t) + "\n")
			}
			if len(out.Tokens) > 0 && len(out.Remaining) == 0 {
				s.print(printable(r.Who) + " has no remaining roles and needs a new invitation to log in\n")
			}
			for _, g := range out.Remaining {
				s.print(printable(fmt.Sprintf("%s still has the role %s", g.Who, grantText(s, g))) + "\n")
			}
			return nil
		},
	}
}
