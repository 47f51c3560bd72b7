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
		mayLoseData: true,
		synopsis:    "Remove a node and revoke its access",
		description: `
Removes a node from the cluster, along with the records of its instances. The machine is disconnected and can only
rejoin as a new node, with -new-identity. Its volumes are not deleted, and Cube recognizes them if it rejoins.

If a new node has the same name as the old one, the name refers to the old node. With -force, you must specify the
node's ID.

To retire a running machine, drain it first. To cut off a compromised machine immediately, use -force. Cube replaces
its instances on other nodes. The removed agent stops its local instances as soon as a server rejects the connection,
but don't rely on that if the machine is compromised.`,
		example: `
$ cube node remove n2
$ cube node remove -force 5e7e850c`,
		flags: func(f *flag.FlagSet) {
			read.declareData(f)
			f.BoolVar(&removal.Force, "force", false,
				"Remove the node even if that causes its instances to start on other nodes.")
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
