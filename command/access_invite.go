package command

import (
	"context"
	"flag"
	"fmt"
	"net/netip"
	"strings"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
)

func newAccessInvite(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var request api.TokenRequest
	return &cli.Command{
		Meta: m, Name: "access invite", Args: "<name>", Min: 1, Max: 1,
		Synopsis: "Invite a person to log in from another machine",
		Description: `
Prints a 'cube login' command for a person to run. The command works once, and grants the role when it is used. Send it
privately, because anyone who runs it gets all of that person's roles. If the person has no role yet, earlier logins and
invitations with the same name are revoked.

To let someone log in again or from a second machine, omit -role. The -for flag sets when the invitation expires. It
does not affect the role.

With -browser, prints a code for the web UI's sign-in page instead, so that the person doesn't need the CLI.`,
		Example: "$ cube access invite alice -role developer -namespace shop",
		Flags: func(f *flag.FlagSet) {
			read.DeclareData(f)
			declareTokenFlags(f, &request, "1h")
			f.BoolVar(&request.Browser, "browser", false, "Print a code for the web UI instead of a command.")
		},
		Run: cli.ReadAndShow(&read, "inviting %q",
			func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) (*api.IssuedToken, error) {
				request.Name = args[0]
				if request.Role != "" {
					request.Namespace = roleNamespace(s, request.Namespace)
				}
				t, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.IssuedToken, error) {
					return c.InviteUser(ctx, request, w)
				})
				if err == nil {
					show.LockOutNote(ctx, s, c, request.Role, request.Namespace)
				}
				return t, err
			},
			func(s *cli.Session, f cli.Format, t *api.IssuedToken) {
				printEarlierTokens(s, f, t)
				if t.Kind == api.TokenCode {
					printCode(s, fmt.Sprintf("Created a code for %s (%s)", cli.Printable(t.Name), tokenRoles(t.Token)),
						t)
					return
				}
				fmt.Fprintf(s.Stderr, "Invited %s (%s). This command can be used once and expires in %s:\n",
					cli.Printable(t.Name), tokenRoles(t.Token), cli.Duration(t.Expires.Sub(t.CreatedAt)))
				server := strings.TrimSuffix(cli.Printable(t.Address), ":5556")
				fmt.Fprintf(s.Stdout, "cube login %s %s\n", cli.ShellQuote(server), cli.Printable(t.Secret))
				noteIfPrivate(s, t.Address)
			}),
	}
}

func printEarlierTokens(s *cli.Session, f cli.Format, t *api.IssuedToken) {
	for _, old := range t.Revoked {
		fmt.Fprintln(s.Stderr, revokedText(f, old)+", which this invitation replaces")
	}
	for _, old := range t.Existing {
		fmt.Fprintf(s.Stderr, "Note: %s already has %s token %s, which now has the same roles. To revoke it: cube token revoke %[3]s\n", cli.Printable(t.Name), old.Kind, f.ID(old.ID))
	}
}

// noteIfPrivate prints a note if the server's address is private. Behind NAT, a single server doesn't know its public
// address.
func noteIfPrivate(s *cli.Session, server string) {
	if at, _ := netip.ParseAddrPort(server); at.Addr().IsPrivate() {
		fmt.Fprintf(s.Stderr, "From another network, replace %s with the server's public address\n", at.Addr())
	}
}
