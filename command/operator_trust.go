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
Shows the cluster's root and which machines can connect. An offline member can return at any time, so remove the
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
Creates a new root and deletes the private key of the old one. Connected members get new certificates within seconds,
and offline members when they return. Nothing is restarted, and tokens remain valid.`,
		example: "$ cube operator trust rotate",
		flags:   read.declareData,
		run: readAndShow(&read, "rotating the root",
			func(ctx context.Context, _ *session, c api.Cluster, _ []string) (*api.TrustStatus, error) {
				return c.RotateRoot(ctx, api.WriteMeta{})
			},
			func(s *session, _ format, t *api.TrustStatus) {
				fmt.Fprintf(s.Stdout, "Created the new root %s\n", t.RootPin)
				if len(t.Offline) > 0 {
					fmt.Fprintf(s.Stdout, "%s will switch to it after reconnecting\n",
						countOf(len(t.Offline), "offline member"))
				}
				s.print("Save a new snapshot now: nodes no longer trust the root in older ones\n")
			}),
	}
}

func newRecoveryKey(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "operator recovery-key", synopsis: "Print the key that decrypts snapshots",
		description: `
Prints the recovery key. You need it to restore a snapshot after losing all servers. It doesn't change, so you only have
to save it once.

Anyone who has both the key and a snapshot can read all secrets and impersonate the servers. Store the key in a password
manager, not with your snapshots.`,
		example: "$ cube operator recovery-key",
		flags:   read.declareData,
		run: readAndShow(&read, "reading the recovery key",
			func(ctx context.Context, _ *session, c api.Cluster, _ []string) (*api.RecoveryKey, error) {
				return c.RecoveryKey(ctx)
			},
			func(s *session, _ format, k *api.RecoveryKey) { s.print(k.Key + "\n") }),
	}
}
