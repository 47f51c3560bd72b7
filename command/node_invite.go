package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
)

func newInvite(m *cli.Meta, role api.Role) *cli.Command {
	var read cli.ReadFlags
	request := api.NodeInvitationRequest{Role: role}
	name := show.GroupOf(role) + " invite"
	return &cli.Command{
		Meta: m, Name: name, Synopsis: fmt.Sprintf("Create an invitation for new %ss", role),
		Description: fmt.Sprintf(`
Creates an invitation that lets %ss join without being accepted one by one, and prints what to run on them.
Keep the invitation secret until it is used up or expires.

To list invitations, run 'cube operator trust status'. To revoke one, run 'cube operator trust revoke-invite'.`, role),
		Example: fmt.Sprintf(`
$ cube %[1]s
$ cube %[1]s -count 2 -for 1d -t '{{.Invitation}}' > invitation`, name),
		Flags: func(f *flag.FlagSet) {
			read.DeclareData(f)
			if role == api.RoleClient {
				f.BoolVar(&request.Edge, "edge", false, "Invite edge nodes, which receive the private keys for HTTPS.")
			}
			f.IntVar(&request.Count, "count", 1, "`Number` of machines that can use the invitation. Default: 1.")
			cli.DurationVar(f, &request.For, "for", time.Hour,
				"How long the invitation is valid, as a `duration` of up to 30d. Default: 1h.")
		},
		Run: cli.ReadAndShow(&read, "creating an invitation",
			func(ctx context.Context, s *cli.Session, c api.Cluster, _ []string) (*api.NewNodeInvitation, error) {
				if request.Count == 0 || request.For == 0 { // the API would treat 0 as the default
					return nil, errors.New("-count and -for must be greater than 0")
				}
				return cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.NewNodeInvitation, error) {
					return c.InviteMachines(ctx, request, w)
				})
			},
			func(s *cli.Session, f cli.Format, i *api.NewNodeInvitation) {
				fmt.Fprintf(s.Stdout, "Created invitation %s for %s, valid for %s.\n\n",
					f.ID(i.ID), cli.CountOf(i.Remaining, show.RoleText(i.Role, i.Edge)), cli.Duration(request.For))
				fmt.Fprintf(s.Stdout, "On a machine with Cube's package, run this as root before Cube first starts:\n\n%s\n",
					joinWithPackage(i))
				fmt.Fprintf(s.Stdout, "Without the package, run:\n\n%s\n", joinByHand(i))
				noteIfPrivate(s, i.Join)
			}),
	}
}

// joinWithPackage returns shell commands. Their file overrides the package's cube.hcl, which turns all roles on.
func joinWithPackage(i *api.NewNodeInvitation) string {
	file := fmt.Sprintf("join   = [%q]\ninvite = %q\n", strings.TrimSuffix(i.Join, ":5557"), i.Invitation)
	if i.Role == api.RoleClient {
		file += fmt.Sprintf("server { enabled = false }\nedge { enabled = %t }\n", i.Edge)
	}
	return "install -m 600 /dev/stdin /etc/cube/join.hcl <<'EOF'\n" + file + "EOF\nsystemctl enable --now cube\n"
}

func joinByHand(i *api.NewNodeInvitation) string {
	line := fmt.Sprintf("cube agent -%s -join %s", i.Role, strings.TrimSuffix(i.Join, ":5557"))
	if i.Role == api.RoleServer { // As with the package, a server also runs tasks and takes visitors.
		line += " -client -edge"
	} else if i.Edge {
		line += " -edge"
	}
	if i.Remaining > 1 { // The agent refuses a reusable invitation on its command line.
		return cli.Printable("CUBE_INVITE=" + i.Invitation + " " + line)
	}
	return cli.Printable(line + " -invite " + i.Invitation)
}
