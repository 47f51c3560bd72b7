package command

import (
	"cmp"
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
Shows the address range of the private network, and whether traffic between nodes goes through the tunnel. To check that
the nodes reach each other, run 'cube operator doctor'.`,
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
	var addresses, tunnel string
	return &command{
		meta: m, name: "operator network set",
		synopsis: "Change the settings of the private network",
		description: `
Changes the address range of the private network, or turns the tunnel between nodes off or on. Instances would lose
their addresses, so this only works while no job is running.

Without the tunnel, traffic between nodes isn't encrypted. Only turn it off on a network that is already private.`,
		example: `
$ cube operator network set -range 10.200.0.0/15
$ cube operator network set -tunnel off`,
		flags: func(f *flag.FlagSet) {
			f.StringVar(&addresses, "range", "",
				"Take addresses from this private IPv4 `network`, of size /16 or larger.")
			f.StringVar(&tunnel, "tunnel", "", "The `state` of the tunnel: on or off.")
		},
		run: func(ctx context.Context, s *session, _ []string) error {
			prefix, err := netip.ParsePrefix(addresses)
			switch {
			case addresses == "" && tunnel == "":
				return errors.New("specify -range or -tunnel. To see the settings, run 'cube operator network status'")
			case addresses != "" && err != nil:
				return fmt.Errorf("invalid -range %q: must be a network, such as 10.200.0.0/15", addresses)
			case tunnel != "" && tunnel != "on" && tunnel != "off":
				return fmt.Errorf("invalid -tunnel %q: must be on or off", tunnel)
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			set, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.Network, error) {
				old, _, err := cluster.Network(ctx, api.Query{})
				if err != nil {
					return nil, err
				}
				return cluster.SetNetwork(ctx, api.Network{Range: cmp.Or(prefix, old.Range),
					NoTunnel: tunnel == "off" || tunnel == "" && old.NoTunnel}, w)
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
	tunnel := "on"
	if n.NoTunnel {
		tunnel = "off (traffic between nodes is not encrypted)"
	}
	fmt.Fprintf(s.Stdout, "Tunnel     = %s\nRange      = %s\nContainers = %s\nNodes      = %s\nServices   = %s\n",
		tunnel, n.Prefix(), n.Containers(), n.Nodes(), n.Services())
}
