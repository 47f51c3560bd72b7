package command

import (
	"context"
	"fmt"

	"cube/api"
	"cube/command/cli"
)

func newOperatorNetwork(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "operator network status",
		Synopsis: "Show the settings of the private network",
		Description: `
Shows the address range of the private network. To change it, see 'cube settings -h'.
To check that the nodes reach each other, run
'cube operator doctor'.`,
		Example: "$ cube operator network status",
		Flags:   read.Declare,
		Run: cli.ReadAndShow(&read, "reading the network settings",
			func(ctx context.Context, _ *cli.Session, c api.Cluster, _ []string) (*api.Network, error) {
				n, _, err := c.Network(ctx, api.Query{})
				return n, err
			}, func(s *cli.Session, _ cli.Format, n *api.Network) { printNetwork(s, n) }),
	}
}

func printNetwork(s *cli.Session, n *api.Network) {
	fmt.Fprintf(s.Stdout, "Range      = %s\nContainers = %s\nNodes      = %s\nServices   = %s\n",
		n.Prefix(), n.Containers(), n.Nodes(), n.Services())
}
