package command

import (
	"context"
	"fmt"

	"cube/api"
	"cube/command/cli"
)

func newRouteAdopt(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "route adopt", Args: "<name>", Min: 1, Max: 1,
		Synopsis: "Take over a DNS name from another cluster",
		Description: `
Lets this cluster point one of its edge_names at its own edges. The cluster that had the name stops changing it.

Run this after you have restored a backup on new servers, or recovered from the loss of a quorum. Don't run it in a
drill, because it redirects your visitors.`,
		Example: `
$ cube route adopt edges.example.com`,
		Flags: read.DeclareData,
		Run: cli.ReadAndShow(&read, "adopting %q",
			func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) (*api.EdgeName, error) {
				return cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.EdgeName, error) {
					return c.AdoptEdgeName(ctx, api.EdgeName{Name: args[0]}, w)
				})
			},
			func(s *cli.Session, _ cli.Format, n *api.EdgeName) {
				fmt.Fprintf(s.Stdout, "%s now belongs to this cluster. To see its records, run 'cube route'\n",
					cli.Printable(n.Name))
			}),
	}
}
