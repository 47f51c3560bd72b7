package command

import (
	"context"
	"fmt"

	"cube/api"
)

func newRouteAdopt(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "route adopt", args: "<name>", min: 1, max: 1,
		synopsis: "Take over a DNS name from another cluster",
		description: `
Lets this cluster point one of its edge_names at its own edges. The cluster that had the name stops changing it.

Run this after you have restored a backup on new servers, or recovered from the loss of a quorum. Don't run it in a
drill, because it redirects your visitors.`,
		example: `
$ cube route adopt edges.example.com`,
		flags: read.declareData,
		run: readAndShow(&read, "adopting %q",
			func(ctx context.Context, s *session, c api.Cluster, args []string) (*api.EdgeName, error) {
				return write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.EdgeName, error) {
					return c.AdoptEdgeName(ctx, api.EdgeName{Name: args[0]}, w)
				})
			},
			func(s *session, _ format, n *api.EdgeName) {
				fmt.Fprintf(s.Stdout, "%s now belongs to this cluster. To see its records, run 'cube route'\n",
					printable(n.Name))
			}),
	}
}
