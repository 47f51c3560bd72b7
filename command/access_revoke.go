package command

import (
	"cmp"
	"context"
	"flag"
	"fmt"

	"cube/api"
	"cube/api/brief"
)

func newAccessRevoke(m *Meta) *command {
	var read readFlags
	var r api.RevokeRequest
	return &command{
		meta: m, name: "access revoke", args: "<who> [<role>]", min: 1, max: 2,
		synopsis: "Remove a person, or revoke a role",
		description: `
Revokes all roles of a person, token or local user, or only the given role. Their open event streams, log streams and
exec sessions are closed. Their jobs keep running. Tasks with an api block get new tokens, if the role allowed copying
theirs.

A person who is left without a role is removed. This revokes their logins, the unused invitations and the service tokens
that they created, and the tokens that those tokens created. People and machines that they admitted are listed, and keep
their access. To change someone's role, grant the new one first.

To remove somebody who uses single sign-on, first disable their account at the provider.`,
		example: `
$ cube access revoke alice
$ cube access revoke work:alice@example.com
$ cube access revoke -keep-tokens unix:bob
$ cube access revoke alice developer -namespace shop`,
		flags: func(f *flag.FlagSet) {
			declareGrantNamespace(f, &r.Namespace,
				"Only revoke roles that were granted for this `namespace`, or with * for the whole cluster.")
			f.BoolVar(&r.KeepTokens, "keep-tokens", false, "Keep the service tokens that the person created.")
			read.declareData(f)
		},
		run: func(ctx context.Context, s *session, args []string) error {
			r.Who = args[0]
			if len(args) > 1 {
				r.Role = api.AccessRole(args[1])
			}
			if err := read.check(); err != nil {
				return err
			}
			if err := r.Check(); err != nil {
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
			printRevocation(s, r.Who, out)
			printKeptAccess(s, r.Who, out.Kept)
			return nil
		},
	}
}

func printRevocation(s *session, who string, r *api.Revocation) {
	var f format
	for _, g := range r.Revoked {
		s.print(printable(fmt.Sprintf("Revoked the role %s from %s", g.Summary(), g.Who)) + "\n")
	}
	for _, t := range r.Tokens {
		s.print(revokedText(f, t) + "\n")
	}
	for _, i := range r.NodeInvitations {
		s.print(fmt.Sprintf("Revoked invitation %s for %s\n", f.id(i.ID), countOf(i.Remaining, string(i.Role))))
	}
	if len(r.NewTaskTokens) > 0 {
		s.print("Replaced the task tokens of " + printable(brief.List(r.NewTaskTokens, 10)) + "\n")
		s.print("Their programs get the new tokens, so stop any whose code you no longer trust\n")
	}
	for _, g := range r.Remaining {
		s.print(printable(fmt.Sprintf("%s still has the role %s", g.Who, grantText(s, g))) + "\n")
	}
	if set, err := api.ParseClaimSet(who); api.IsClaimSet(who) && err == nil && set.IsPerson() {
		if len(r.Revoked)+len(r.Tokens) == 0 {
			s.print(notSignedIn)
		}
		s.print("A grant for other claims may let them sign in again, unless the provider has disabled their account\n")
	} else if api.IsClaimSet(who) {
		s.print("Grants for other claims may still match the same people or pipelines. See 'cube access list'\n")
	} else if len(r.Remaining) == 0 {
		s.print(printable(who) + " has no roles left. Jobs keep running\n")
	}
}

func printKeptAccess(s *session, who string, kept api.Sponsored) {
	if len(kept.Grants)+len(kept.Tokens)+len(kept.NodeInvitations)+len(kept.Machines) == 0 {
		return
	}
	var f format
	rows := newTable("Name", "Access", "To End It")
	for _, g := range kept.Grants {
		revoke := fmt.Sprintf("cube access revoke %s %s -namespace %s", shellQuote(g.Who), g.Role,
			shellQuote(cmp.Or(g.Namespace, "*")))
		rows.add(g.Who, g.Summary(), revoke)
	}
	for _, t := range kept.Tokens {
		rows.add(t.Name, string(t.Kind)+" token", "cube token revoke "+f.id(t.ID))
	}
	for _, i := range kept.NodeInvitations {
		rows.add(f.id(i.ID), string(i.Role)+" invitation", "cube operator trust revoke-invite "+f.id(i.ID))
	}
	for _, m := range kept.Machines {
		rows.add(m.Name, string(m.Role), "cube node remove "+f.id(m.ID))
	}
	s.print("\nThese got their access from " + printable(who) + ", and keep it:\n")
	s.print(rows.render(s.style, 0)) // A command must not be cut off.
}
