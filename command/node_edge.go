package command

import (
	"context"
	"errors"
	"flag"
	"fmt"

	"cube/api"
	"cube/internal/lib/signal"
)

func newNodeEdge(m *Meta) *command {
	var read readFlags
	var off, allow, deny bool
	return &command{
		meta: m, name: "node edge", args: "<node>", min: 1, max: 1, predict: predictNodes,
		synopsis: "Make a node serve routes to the outside",
		description: `
Makes a running client an edge node. It opens ports 80 and 443, serves all routes and exposed ports, and receives the
private keys of all namespaces' certificates. Its instances keep running, and it stays an edge after a restart.

An agent's own -edge flag or edge block takes precedence. For such a node, -allow and -deny decide about the keys.

Without -off or -deny, the command also accepts the node's current public addresses for the DNS records that Cube
manages.`,
		example: `
$ cube node edge n2
$ cube node edge -off n2`,
		flags: func(f *flag.FlagSet) {
			read.declareData(f)
			f.BoolVar(&off, "off", false, "Close the ports, and stop sending private keys to the node.")
			f.BoolVar(&allow, "allow", false, "Only allow the node to receive private keys while it is an edge.")
			f.BoolVar(&deny, "deny", false, "Only stop sending private keys. This also works if the node is down.")
		},
		run: readAndShow(&read, "changing node %q",
			func(ctx context.Context, s *session, c api.Cluster, args []string) (*api.NodeView, error) {
				r := api.EdgePermission{Allowed: !off && !deny}
				switch {
				case allow && deny, off && (allow || deny):
					return nil, errors.New("specify only one of -off, -allow and -deny")
				case off:
					r.Mode = api.EdgeModeOff
				case !allow && !deny:
					r.Mode = api.EdgeModeOn
				}
				node, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.NodeView, error) {
					return c.SetEdgePermission(ctx, args[0], r, w)
				})
				if err == nil && r.Mode == api.EdgeModeOn {
					awaitRoutes(ctx, c)
				}
				return node, err
			},
			func(s *session, _ format, node *api.NodeView) {
				var result string
				switch {
				case off:
					result = "is no longer an edge"
				case deny:
					result = "no longer receives private keys. If it was compromised, replace your certificates"
				case node.Edge == nil:
					result = "will receive the private keys for HTTPS once it is an edge"
				case allow:
					result = "now receives the private keys for HTTPS"
				default:
					result = fmt.Sprintf("is now an edge, on ports %d (HTTP) and %d (HTTPS). Point your DNS records to it. To see the URLs, run 'cube route'", node.Edge.HTTPPort, node.Edge.HTTPSPort)
					if bind := node.Attributes["edge.bind"]; bind != "" {
						result += "\nIt only listens on " + printable(bind) + `. To listen on all addresses, add edge { bind = "0.0.0.0" } to its configuration, and restart its agent`
					}
				}
				fmt.Fprintf(s.Stdout, "Node %s %s\n", printable(node.Name), result)
			}),
	}
}

// awaitRoutes gives the edges a moment to load the routes, so that a script can use the URLs right away.
func awaitRoutes(ctx context.Context, c api.Cluster) {
	ctx, cancel := context.WithTimeout(ctx, edgeWait)
	defer cancel()
	for {
		routes, _, _ := c.ListRoutes(ctx, api.Query{}) // The change has been made, even if this fails.
		if len(routes) == 0 || countEdges(routes[0], api.EdgeUpdating) == 0 || !signal.Pause(ctx, edgePoll) {
			return
		}
	}
}
