package show

import (
	"context"
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/command/cli"
)

const (
	// shownRefused is the maximum number of rejected clients to list unless -verbose is set.
	shownRefused = 10
	// refusedTimeout prevents commands from blocking on a leader election just to list refused clients.
	refusedTimeout = 2 * time.Second
)

// ReadRefusedClients returns the clients that the servers have refused.
func ReadRefusedClients(ctx context.Context, s *cli.Session, cluster api.Cluster, q api.Query) []api.RefusedClient {
	ctx, cancel := context.WithTimeout(ctx, refusedTimeout)
	defer cancel()
	refused, _, err := cluster.RefusedClients(ctx, q)
	s.WarnIfUnknown("the refused clients", err)
	return refused
}

// RefusedText lists the refused clients. Anybody can add to that list, so it advises nothing that changes the
// cluster. It returns "" if there are none.
func RefusedText(f cli.Format, refused []api.RefusedClient) string {
	if len(refused) == 0 {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, "\nRefused %s from outside this cluster:\n", cli.CountOf(len(refused), "machine"))
	for i, c := range refused {
		if i == shownRefused && !f.Verbose {
			fmt.Fprintf(&b, "    and %d more. To see them all, run 'cube node status -verbose'\n", len(refused)-i)
			break
		}
		fmt.Fprintf(&b, "    %s\n", c.Address)
	}
	b.WriteString("If such a machine is yours, its agent's log says what to do. Otherwise, you can ignore it.\n")
	return b.String()
}
