package command

import (
	"context"
	"fmt"
	"strconv"

	"cube/api"
)

func readTrustStatus(ctx context.Context, _ *session, c api.Cluster, _ []string) (*api.TrustStatus, error) {
	status, _, err := c.TrustStatus(ctx, api.Query{})
	return status, err
}

func newTrustStatus(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "operator trust status", synopsis: "Show the root CA, members and invitations",
		description: `
Shows the cluster's root CA and which machines can connect. Offline members can reconnect at any time, so remove any
machines that you no longer own.`,
		example: "$ cube operator trust status",
		flags:   read.declareData,
		run:     readAndShow(&read, "reading the trust status", readTrustStatus, printTrustStatus),
	}
}

func printTrustStatus(s *session, f format, t *api.TrustStatus) {
	var b block
	b.add("Root", "%s (created %s)", t.RootPin, f.ago(t.RootCreated))
	if t.GossipRotating {
		b.add("Gossip Key", "being replaced")
	} else {
		b.add("Gossip Key", "changed %s", f.ago(t.GossipKeyChanged))
	}
	b.add("Members", "%s, %s", countOf(t.Servers, "server"), countOf(t.Clients, "client"))
	s.print(b.render(s.style))
	if len(t.Offline) > 0 {
		s.section("Offline Members")
		rows := newTable("ID", "Name", "Role", "Accepted", "By")
		for _, m := range t.Offline {
			rows.add(f.id(m.ID), m.Name, string(m.Role), f.ago(m.AcceptedAt), m.AcceptedBy)
		}
		s.printTable(f, rows)
	}
	if len(t.Invitations) > 0 {
		s.section("Invitations")
		rows := newTable("ID", "Role", "Uses Left", "Expires", "By")
		for _, i := range t.Invitations {
			rows.add(f.id(i.ID), roleText(i.Role, i.Edge), strconv.Itoa(i.Remaining),
				"in "+duration(i.Expires.Sub(f.now)),
				i.CreatedBy)
		}
		s.printTable(f, rows)
	}
}

func newTrustRoot(m *Meta) *command {
	return &command{
		meta: m, name: "operator trust root", synopsis: "Print the root certificate",
		description: `
Prints the cluster's root certificate in PEM format. Tools such as curl and Prometheus need it to verify the servers.
It is not secret.`,
		example: "$ cube operator trust root > cube-root.pem",
		run: readAndShow(&readFlags{}, "reading the root certificate", readTrustStatus,
			func(s *session, _ format, t *api.TrustStatus) { s.print(t.RootCertificate) }),
	}
}

func newTrustRotate(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "operator trust rotate", synopsis: "Replace the root certificate",
		description: `
Creates a new root certificate and deletes the old root's private key. Connected members get new certificates within
seconds, and offline members get theirs when they reconnect. Nothing is restarted. Tokens remain valid, except for
those of tasks with an api block, which you must restart.`,
		example: "$ cube operator trust rotate",
		flags:   read.declareData,
		run: readAndShow(&read, "rotating the root",
			func(ctx context.Context, s *session, c api.Cluster, _ []string) (t *api.TrustStatus, err error) {
				// Removing a machine starts a rotation of the gossip key, whose steps can get in between.
				err = writeOnce(ctx, s, func(w api.WriteMeta) (err error) {
					t, err = c.RotateRoot(ctx, w)
					return err
				})
				return t, err
			},
			func(s *session, _ format, t *api.TrustStatus) {
				fmt.Fprintf(s.Stdout, "Created root certificate %s\n", t.RootPin)
				if len(t.Offline) > 0 {
					fmt.Fprintf(s.Stdout, "%s will switch to the new root after reconnecting\n",
						countOf(len(t.Offline), "offline member"))
				}
				s.print("Restart any tasks with an api block: 'cube cluster status' lists them\n")
				s.print("Save a new snapshot now: nodes no longer trust the root in older snapshots\n")
			}),
	}
}

func newRevokeInvite(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "operator trust revoke-invite", args: "<id>", min: 1, max: 1,
		synopsis: "Revoke an invitation for clients or servers",
		description: `
Revokes an invitation. Machines that have already used it stay in the cluster. To find the ID, run
'cube operator trust status'.`,
		example: "$ cube operator trust revoke-invite 5e7e850c",
		flags:   read.declareData,
		run: readAndShow(&read, "revoking invitation %q",
			func(ctx context.Context, s *session, c api.Cluster, args []string) (*api.NodeInvitation, error) {
				return write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.NodeInvitation, error) {
					return c.RevokeNodeInvitation(ctx, args[0], w)
				})
			},
			func(s *session, f format, i *api.NodeInvitation) {
				fmt.Fprintf(s.Stdout, "Revoked invitation %s\n", f.id(i.ID))
			}),
	}
}
