package command

import (
	"context"
	"fmt"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
)

func newNodeAccept(m *cli.Meta) *cli.Command {
	return newAccept(m, api.RoleClient, "Accept a client that is waiting to join", `
A new client shows a code when it starts with -join. Enter that code to add the machine to the cluster. The code only
works for that machine, and it also proves to the machine that it has reached the right cluster.

If the agent was started with -edge, the accepted node also receives the private keys for HTTPS.

To add machines without entering a code for each one, use 'cube node invite'.`)
}

func newServerAccept(m *cli.Meta) *cli.Command {
	return newAccept(m, api.RoleServer, "Accept a server that is waiting to join", `
A new server shows a code when it starts with -join. Enter that code to add the server to the cluster. A server can read
all secrets, and anyone who has root access to a server is an administrator of the cluster.`)
}

func newAccept(m *cli.Meta, role api.Role, synopsis, description string) *cli.Command {
	var read cli.ReadFlags
	name := show.GroupOf(role) + " accept"
	return &cli.Command{
		Meta: m, Name: name, Args: "<code>", Min: 1, Max: 1, Synopsis: synopsis, Description: description,
		Example: "$ cube " + name + " k7fd-29qa-xtmw",
		Flags:   read.DeclareData,
		Run: cli.ReadAndShow(&read, "accepting %q",
			func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) (*api.WaitingMachine, error) {
				return cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.WaitingMachine, error) {
					return c.AcceptMachine(ctx, api.AcceptRequest{Code: args[0], Role: role}, w)
				})
			},
			func(s *cli.Session, _ cli.Format, m *api.WaitingMachine) {
				fmt.Fprintf(s.Stdout, "Accepted %s %s (%s)\n", m.Role, cli.Printable(m.Name), m.Address)
				if m.Edge {
					fmt.Fprintf(s.Stdout, "This node is an edge, so it receives the private keys for HTTPS. To undo that: cube node edge -deny %.8s\n", m.ID)
				}
			}),
	}
}
