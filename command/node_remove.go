package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
)

func newNodeRemove(m *Meta) *command {
	var read readFlags
	var removal api.NodeRemoval
	return &command{
		meta: m, name: "node remove", args: "<node>", min: 1, max: 1, predict: predictNodes,
		synopsis: "Remove a node that is down",
		description: `
Removes a node that is down from the cluster, along with the records of its instances. Nothing is deleted on the
machine. If its agent starts again, the node rejoins the cluster.

If a new node has the same name as the old one, this command removes the old one.

To retire a running machine, first drain its node and stop its agent.`,
		example: `
$ cube node remove n2
$ cube node remove -force 5e7e850c`,
		flags: func(f *flag.FlagSet) {
			read.declareData(f)
			f.BoolVar(&removal.Force, "force", false, "Remove the node even if it has volumes, or if doing so "+
				"would cause disconnected or failed instances to start on other nodes.")
		},
		run: readAndShow(&read, "removing node %q",
			func(ctx context.Context, s *session, c api.Cluster, args []string) (*api.NodeView, error) {
				return write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.NodeView, error) {
					return c.RemoveNode(ctx, args[0], removal, w)
				})
			},
			func(s *session, f format, n *api.NodeView) {
				fmt.Fprintf(s.Stdout, "Removed node %s (%s)\n", printable(n.Name), f.id(n.ID))
			}),
	}
}
