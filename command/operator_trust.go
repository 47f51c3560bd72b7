package command

import (
	"context"
	"fmt"
	"strconv"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
)

func readTrustStatus(ctx context.Context, _ *cli.Session, c api.Cluster, _ []string) (*api.TrustStatus, error) {
	status, _, err := c.TrustStatus(ctx, api.Query{})
	return status, err
}

func newTrustStatus(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "operator trust status", Synopsis: "Show the root CA, members and invitations",
		Description: `
Shows the cluster's root CA and which machines can connect. Offline members can reconnect at any time, so remove any
machines that you no longer own.`,
		Example: "$ cube operator trust status",
		Flags:   read.DeclareData,
		Run:     cli.ReadAndShow(&read, "reading the trust status", readTrustStatus, printTrustStatus),
	}
}

func printTrustStatus(s *cli.Session, f cli.Format, t *api.TrustStatus) {
	var b cli.Block
	b.Add("Root", "%s (created %s)", t.RootPin, f.Ago(t.RootCreated))
	if t.GossipRotating {
		b.Add("Gossip Key", "being replaced")
	} else {
		b.Add("Gossip Key", "changed %s", f.Ago(t.GossipKeyChanged))
	}
	b.Add("Members", "%s, %s", cli.CountOf(t.Servers, "server"), cli.CountOf(t.Clients, "client"))
	s.Print(b.Render(s.Style))
	if len(t.Offline) > 0 {
		s.Section("Offline Members")
		rows := cli.NewTable("ID", "Name", "Role", "Accepted", "By")
		for _, m := range t.Offline {
			rows.Add(f.ID(m.ID), m.Name, string(m.Role), f.Ago(m.AcceptedAt), m.AcceptedBy)
		}
		s.PrintTable(f, rows)
	}
	if len(t.Invitations) > 0 {
		s.Section("Invitations")
		rows := cli.NewTable("ID", "Role", "Uses Left", "Expires", "By")
		for _, i := range t.Invitations {
			rows.Add(f.ID(i.ID), show.RoleText(i.Role, i.Edge), strconv.Itoa(i.Remaining),
				"in "+cli.Duration(i.Expires.Sub(f.Now)),
				i.CreatedBy)
		}
		s.PrintTable(f, rows)
	}
}

func newTrustRoot(m *cli.Meta) *cli.Command {
	return &cli.Command{
		Meta: m, Name: "operator trust root", Synopsis: "Print the root certificate",
		Description: `
Prints the cluster's root certificate in PEM format. Tools such as curl and Prometheus need it to verify the servers.
It is not secret.`,
		Example: "$ cube operator trust root > cube-root.pem",
		Run: cli.ReadAndShow(&cli.ReadFlags{}, "reading the root certificate", readTrustStatus,
			func(s *cli.Session, _ cli.Format, t *api.TrustStatus) { s.Print(t.RootCertificate) }),
	}
}

func newTrustRotate(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "operator trust rotate", Synopsis: "Replace the root certificate",
		Description: `
Creates a new root certificate and deletes the old root's private key. Connected members get new certificates within
seconds, and offline members get theirs when they reconnect. Nothing is restarted. Tokens remain valid, except for
those of tasks with an api block, which you must restart.`,
		Example: "$ cube operator trust rotate",
		Flags:   read.DeclareData,
		Run: cli.ReadAndShow(&read, "rotating the root",
			func(ctx context.Context, s *cli.Session, c api.Cluster, _ []string) (t *api.TrustStatus, err error) {
				// Removing a machine starts a rotation of the gossip key. A step of that rotation can conflict with
				// this write.
				err = cli.WriteOnce(ctx, s, func(w api.WriteMeta) (err error) {
					t, err = c.RotateRoot(ctx, w)
					return err
				})
				return t, err
			},
			func(s *cli.Session, _ cli.Format, t *api.TrustStatus) {
				fmt.Fprintf(s.Stdout, "Created root certificate %s\n", t.RootPin)
				if len(t.Offline) > 0 {
					fmt.Fprintf(s.Stdout, "%s will switch to the new root after reconnecting\n",
						cli.CountOf(len(t.Offline), "offline member"))
				}
				s.Print("Restart any tasks with an api block: 'cube cluster status' lists them\n")
				s.Print("Save a new snapshot now: nodes no longer trust the root in older snapshots\n")
			}),
	}
}

func newRevokeInvite(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "operator trust revoke-invite", Args: "<id>", Min: 1, Max: 1,
		Synopsis: "Revoke an invitation for clients or servers",
		Description: `
Revokes an invitation. Machines that have already used it stay in the cluster. To find the ID, run
'cube operator trust status'.`,
		Example: "$ cube operator trust revoke-invite 5e7e850c",
		Flags:   read.DeclareData,
		Run: cli.ReadAndShow(&read, "revoking invitation %q",
			func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) (*api.NodeInvitation, error) {
				return cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.NodeInvitation, error) {
					return c.RevokeNodeInvitation(ctx, args[0], w)
				})
			},
			func(s *cli.Session, f cli.Format, i *api.NodeInvitation) {
				fmt.Fprintf(s.Stdout, "Revoked invitation %s\n", f.ID(i.ID))
			}),
	}
}
