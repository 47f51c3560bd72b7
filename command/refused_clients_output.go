package command

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"cube/api"
)

const (
	// shownRefused is the maximum number of rejected clients to list unless -verbose is set.
	shownRefused = 10
	// refusedTimeout prevents commands from blocking on a leader election just to list refused clients.
	refusedTimeout = 2 * time.Second
)

// refusedClients returns the clients that the servers have refused.
func (s *session) refusedClients(ctx context.Context, cluster api.Cluster, q api.Query) []api.RefusedClient {
	ctx, cancel := context.WithTimeout(ctx, refusedTimeout)
	defer cancel()
	refused, _, err := cluster.RefusedClients(ctx, q)
	s.warnIfUnknown("the refused clients", err)
	return refused
}

// refusedText lists the refused clients and explains how to add them. It returns "" if there are none.
func refusedText(f format, refused []api.RefusedClient) string {
	if len(refused) == 0 {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, "\nRefused %s from another cluster:\n", countOf(len(refused), "client"))
	for i, c := range refused {
		if i == shownRefused && !f.verbose {
			fmt.Fprintf(&b, "    and %d more. To see them all, run 'cube node status -verbose'\n", len(refused)-i)
			break
		}
		fmt.Fprintf(&b, "    %s (from %s, cluster %s)\n", printable(cmp.Or(c.Name, f.id(c.NodeID))), c.Address,
			printable(f.id(c.ClusterID)))
	}
	b.WriteString("To replace this cluster with a backup of the other one, run 'cube operator backup restore -recovery-key FILE BACKUP'.\nTo move a client to this cluster instead, restart it once with -new-identity. This stops its instances and keeps its volumes.\n")
	return b.String()
}
