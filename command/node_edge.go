package command

import (
	"context"
	"errors"
	"flag"
	"fmt"

	"cube/api"
)

func newNodeEdge(m *Meta) *command {
	var allow, deny bool
	return &command{
		meta: m, name: "node edge", args: "<node>", min: 1, max: 1, predict: predictNodes,
		synopsis: "Allow or deny a node access to HTTPS private keys",
		description: `
To serve HTTPS, an edge needs the private keys of all namespaces' certificates. Starting an agent with -edge is not
enough to get them. A node already has permission if it was accepted or invited as an edge, or joined through a server
on its own machine. Use this command for any other node, or to revoke the permission.`,
		example: `
$ cube node edge -allow n2
$ cube node edge -deny n2`,
		flags: func(f *flag.FlagSet) {
			f.BoolVar(&allow, "allow", false, "Send private keys to the node while it runs with -edge.")
			f.BoolVar(&deny, "deny", false, "Stop sending private keys to the node. It can no longer serve HTTPS.")
		},
		run: func(ctx context.Context, s *session, args []string) error {
			if allow == deny {
				return errors.New("specify either -allow or -deny")
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			node, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.NodeView, error) {
				return cluster.SetEdgePermission(ctx, args[0], api.EdgePermission{Allowed: allow}, w)
			})
			if err != nil {
				return failed(err, "updating HTTPS key access for node %q", args[0])
			}
			result := "now receives the private keys for HTTPS"
			if deny {
				result = "no longer receives private keys. If it was compromised, replace your certificates"
			} else if node.Edge == nil {
				result = "will receive the private keys for HTTPS once you restart its agent with -edge"
			}
			fmt.Fprintf(s.Stdout, "Node %s %s\n", printable(node.Name), result)
			return nil
		},
	}
}
