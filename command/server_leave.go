package command

import (
	"context"
	"fmt"
)

func newServerLeave(m *Meta) *command {
	return &command{
		meta: m, name: "server leave",
		synopsis: "Gracefully remove a server from the cluster",
		description: `
Removes the server at -address from the cluster and shuts it down. If it is the leader, it transfers leadership first.
The server's key is revoked. To add the server again, delete only DATA-DIR/server and start it with -join. Keep
DATA-DIR/client, which holds the machine's volumes.`,
		example: "$ cube server leave -address 10.0.0.3",
		run: func(ctx context.Context, s *session, _ []string) error {
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			if err := cluster.Leave(ctx); err != nil {
				return failed(err, "removing the server from the cluster")
			}
			fmt.Fprintln(s.Stdout, "The server has left the cluster")
			return nil
		},
	}
}
