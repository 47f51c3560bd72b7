package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"
	"time"

	"cube/api"
)

func newInvite(m *Meta, role api.Role) *command {
	var read readFlags
	request := api.NodeInvitationRequest{Role: role}
	name := groupOf(role) + " invite"
	return &command{
		meta: m, name: name, synopsis: fmt.Sprintf("Create an invitation for new %ss", role),
		description: fmt.Sprintf(`
Creates an invitation that lets %ss join without being accepted one by one, and prints the command to run on them.
Keep the invitation secret until it is used up or expires.

To list invitations, run 'cube operator trust status'. To revoke one, run 'cube operator trust revoke-invite'.`, role),
		example: fmt.Sprintf(`
$ cube %[1]s
$ cube %[1]s -count 2 -for 24h -t '{{.Invitation}}' > invitation`, name),
		flags: func(f *flag.FlagSet) {
			read.declareData(f)
			if role == api.RoleClient {
				f.BoolVar(&request.Edge, "edge", false, "Invite edge nodes, which receive the private keys for HTTPS.")
			}
			f.IntVar(&request.Count, "count", 1, "`Number` of machines that can use the invitation. Default: 1.")
			f.DurationVar(&request.For, "for", time.Hour,
				"How long the invitation is valid, as a `duration` of up to 720h. Default: 1h.")
		},
		run: readAndShow(&read, "creating an invitation",
			func(ctx context.Context, s *session, c api.Cluster, _ []string) (*api.NewNodeInvitation, error) {
				if request.Count == 0 || request.For == 0 { // the API would treat 0 as the default
					return nil, errors.New("-count and -for must be greater than 0")
				}
				return write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.NewNodeInvitation, error) {
					return c.InviteMachines(ctx, request, w)
				})
			},
			func(s *session, f format, i *api.NewNodeInvitation) {
				line := fmt.Sprintf("cube agent -%s -join %s", i.Role, strings.TrimSuffix(i.Join, ":5557"))
				if i.Edge {
					line += " -edge"
				}
				if i.Remaining > 1 {
					line = "CUBE_INVITE=" + i.Invitation + " " + line
				} else {
					line += " -invite " + i.Invitation
				}
				fmt.Fprintf(s.Stdout, "Created invitation %s for %s, valid for %s. To join, run:\n\n    %s\n",
					f.id(i.ID), countOf(i.Remaining, roleText(i.Role, i.Edge)), duration(request.For),
					printable(line))
				s.noteIfPrivate(i.Join)
			}),
	}
}
