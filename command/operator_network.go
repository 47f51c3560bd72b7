package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/netip"

	"cube/api"
)

func newOperatorNetwork(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "operator network status",
		synopsis: "Show the settings of the private network",
		description: `
Shows the address range of the private network. To check that the nodes reach each other, run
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

func newOperatorNetworkSet(m *Meta) *command {
	var addresses string
	return &command{
		meta: m, name: "operator network set",
		synopsis: "Change the settings of the private network",
		description: `
Changes the address range of the private network. Instances would lose their addresses, so this only works while no job
is running.`,
		example: "$ cube operator network set -range 10.200.0.0/15",
		flags: func(f *flag.FlagSet) {
			f.StringVar(&addresses, "range", "",
				"Take addresses from this private IPv4 `network`, of size /16 or larger.")
		},
		run: func(ctx context.Context, s *session, _ []string) error {
			prefix, err := netip.ParsePrefix(addresses)
			switch {
			case addresses == "":
				return errors.New("specify -range. To see the settings, run 'cube operator network status'")
			case err != nil:
				return fmt.Errorf("invalid -range %q: must be a network, such as 10.200.0.0/15", addresses)
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			set, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.Network, error) {
				return cluster.SetNetwork(ctx, api.Network{Range: prefix}, w)
			})
			if err != nil {
				return failed(err, "changing the network settings")
			}
			printNetwork(s, set)
			return nil
		},
	}
}

func printNetwork(s *session, n *api.Network) {
	fmt.Fprintf(s.Stdout, "Range      = %s\nContainers = %s\nNodes      = %s\nServices   = %s\n",
		n.Prefix(), n.Containers(), n.Nodes(), n.Services())
}
