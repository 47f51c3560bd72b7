package command

import (
	"context"
	"errors"
	"flag"
	"fmt"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
	"cube/command/wait"
	"cube/internal/lib/signal"
)

func newNodeEdge(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var off, allow, deny bool
	return &cli.Command{
		Meta: m, Name: "node edge", Args: "<node>", Min: 1, Max: 1, Predict: cli.PredictNodes,
		Synopsis: "Make a node serve routes to the outside",
		Description: `
Makes a running client an edge node. It opens ports 80 and 443, serves all routes and exposed ports, and receives the
private keys of all namespaces' certificates. Its instances keep running, and it stays an edge after a restart.

An agent's own -edge flag or edge block takes precedence. For such a node, -allow and -deny decide about the keys.

Without -off or -deny, the command also accepts the node's current public addresses for the DNS records that Cube
manages.`,
		Example: `
$ cube node edge n2
$ cube node edge -off n2`,
		Flags: func(f *flag.FlagSet) {
			read.DeclareData(f)
			f.BoolVar(&off, "off", false, "Close the ports, and stop sending private keys to the node.")
			f.BoolVar(&allow, "allow", false, "Only allow the node to receive private keys while it is an edge.")
			f.BoolVar(&deny, "deny", false, "Only stop sending private keys. This also works if the node is down.")
		},
		Run: cli.ReadAndShow(&read, "changing node %q",
			func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) (*api.NodeView, error) {
				r := api.EdgePermission{Allowed: !off && !deny}
				switch {
				case allow && deny, off && (allow || deny):
					return nil, errors.New("specify only one of -off, -allow and -deny")
				case off:
					r.Mode = api.EdgeModeOff
				case !allow && !deny:
					r.Mode = api.EdgeModeOn
				}
				node, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.NodeView, error) {
					return c.SetEdgePermission(ctx, args[0], r, w)
				})
				if err == nil && r.Mode == api.EdgeModeOn {
					awaitRoutes(ctx, c)
				}
				return node, err
			},
			func(s *cli.Session, _ cli.Format, node *api.NodeView) {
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
						result += "\nIt only listens on " + cli.Printable(bind) + `. To listen on all addresses, add edge { bind = "0.0.0.0" } to its configuration, and restart its agent`
					}
				}
				fmt.Fprintf(s.Stdout, "Node %s %s\n", cli.Printable(node.Name), result)
			}),
	}
}

// awaitRoutes gives the edges a moment to load the routes, so that a script can use the URLs right away.
func awaitRoutes(ctx context.Context, c api.Cluster) {
	ctx, cancel := context.WithTimeout(ctx, wait.EdgeWait)
	defer cancel()
	for {
		routes, _, _ := c.ListRoutes(ctx, api.Query{}) // The change has been made, even if this fails.
		loaded := len(routes) == 0 || show.CountEdges(routes[0], api.EdgeUpdating) == 0
		if loaded || !signal.Pause(ctx, wait.EdgePoll) {
			return
		}
	}
}
