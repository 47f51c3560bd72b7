package command

import (
	"cmp"
	"context"
	"flag"
	"fmt"

	"cube/api"
	"cube/api/brief"
	"cube/command/cli"
)

func newAccessRevoke(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var r api.RevokeRequest
	return &cli.Command{
		Meta: m, Name: "access revoke", Args: "<who> [<role>]", Min: 1, Max: 2,
		Synopsis: "Remove a person, or revoke a role",
		Description: `
Revokes all roles of a person, token or local user, or only the given role. Their open event streams, log streams and
exec sessions are closed. Their jobs keep running. Tasks with an api block get new tokens, if the role allowed copying
theirs.

A person who is left without a role is removed. This revokes their logins, the unused invitations and the service tokens
that they created, and the tokens that those tokens created. People and machines that they admitted are listed, and keep
their access. To change someone's role, grant the new one first.

To remove somebody who uses single sign-on, first disable their account at the provider.`,
		Example: `
$ cube access revoke alice
$ cube access revoke work:alice@example.com
$ cube access revoke -keep-tokens unix:bob
$ cube access revoke alice developer -namespace shop`,
		Flags: func(f *flag.FlagSet) {
			declareGrantNamespace(f, &r.Namespace,
				"Only revoke roles that were granted for this `namespace`, or with * for the whole cluster.")
			f.BoolVar(&r.KeepTokens, "keep-tokens", false, "Keep the service tokens that the person created.")
			read.DeclareData(f)
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			r.Who = args[0]
			if len(args) > 1 {
				r.Role = api.AccessRole(args[1])
			}
			if err := read.Check(); err != nil {
				return err
			}
			if err := r.Check(); err != nil {
				return err
			}
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			out, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.Revocation, error) {
				return cluster.RevokeRoles(ctx, r, w)
			})
			if err != nil {
				return cli.Failed(err, "revoking roles")
			}
			if done, err := read.Emit(s, out); done {
				return err
			}
			printRevocation(s, r.Who, out)
			printKeptAccess(s, r.Who, out.Kept)
			return nil
		},
	}
}

func printRevocation(s *cli.Session, who string, r *api.Revocation) {
	var f cli.Format
	for _, g := range r.Revoked {
		s.Print(cli.Printable(fmt.Sprintf("Revoked the role %s from %s", g.Summary(), g.Who)) + "\n")
	}
	for _, t := range r.Tokens {
		s.Print(revokedText(f, t) + "\n")
	}
	for _, i := range r.NodeInvitations {
		s.Print(fmt.Sprintf("Revoked invitation %s for %s\n", f.ID(i.ID), cli.CountOf(i.Remaining, string(i.Role))))
	}
	if len(r.NewTaskTokens) > 0 {
		s.Print("Replaced the task tokens of " + cli.Printable(brief.List(r.NewTaskTokens, 10)) + "\n")
		s.Print("Their programs get the new tokens, so stop any whose code you no longer trust\n")
	}
	for _, g := range r.Remaining {
		s.Print(cli.Printable(fmt.Sprintf("%s still has the role %s", g.Who, grantText(s, g))) + "\n")
	}
	if !api.IsClaimSet(who) {
		if len(r.Remaining) == 0 {
			s.Print(cli.Printable(who) + " has no roles left. Jobs keep running\n")
		}
		return
	}
	if set, err := api.ParseClaimSet(who); err == nil && set.IsPerson() {
		if len(r.Revoked)+len(r.Tokens) == 0 {
			s.Print(notSignedIn)
		}
		s.Print("A grant for other claims may let them sign in again, unless the provider has disabled their account\n")
	} else {
		s.Print("Grants for other claims may still match the same people or pipelines. See 'cube access list'\n")
	}
}

func printKeptAccess(s *cli.Session, who string, kept api.Sponsored) {
	if len(kept.Grants)+len(kept.Tokens)+len(kept.NodeInvitations)+len(kept.Machines) == 0 {
		return
	}
	var f cli.Format
	rows := cli.NewTable("Name", "Access", "To End It")
	for _, g := range kept.Grants {
		revoke := fmt.Sprintf("cube access revoke %s %s -namespace %s", cli.ShellQuote(g.Who), g.Role,
			cli.ShellQuote(cmp.Or(g.Namespace, "*")))
		rows.Add(g.Who, g.Summary(), revoke)
	}
	for _, t := range kept.Tokens {
		rows.Add(t.Name, string(t.Kind)+" token", "cube token revoke "+f.ID(t.ID))
	}
	for _, i := range kept.NodeInvitations {
		rows.Add(f.ID(i.ID), string(i.Role)+" invitation", "cube operator trust revoke-invite "+f.ID(i.ID))
	}
	for _, m := range kept.Machines {
		rows.Add(m.Name, string(m.Role), "cube node remove "+f.ID(m.ID))
	}
	s.Print("\nThese got their access from " + cli.Printable(who) + ", and keep it:\n")
	s.Print(rows.Render(s.Style, 0)) // A command must not be cut off.
}
