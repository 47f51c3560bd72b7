package command

import (
	"context"
	"fmt"

	"cube/api"
)

func newOperatorNetwork(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "operator network status",
		synopsis: "Show the settings of the private network",
		description: `
Shows the address range of the private network. To change it, see 'cube settings -h'.
To check that the nodes reach each other, run
'cube operator doctor'.`,
		example: "$ cube operator network status",
		flags:   read.declare,
		run: readAndShow(&read, "reading the network settings",
			func(ctx context.Context, _ *session, c api.Cluster, _ []string) (*api.Network, error) {
				n, _, err := c.Network(ctx, api.Query{})
				return n, err
			}, func(s *session, _ format, n *api.Network) { printNetwork(s, n) }),
	}
}

func printNetwork(s *session, n *api.Network) {
	fmt.Fprintf(s.Stdout, "Range      = %s\nContainers = %s\nNodes      = %s\nServices   = %s\n",
		n.Prefix(), n.Containers(), n.Nodes(), n.Services())
}
