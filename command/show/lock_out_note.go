package show

import (
	"context"
	"fmt"

	"cube/api"
	"cube/command/cli"
)

// LockOutNote prints the namespaces in which a newly granted role can only read, because they have host access.
func LockOutNote(ctx context.Context, s *cli.Session, c api.Cluster, role api.AccessRole, namespace string) {
	p := api.Permissions{Grants: []api.Grant{{Role: role, Namespace: namespace}}}
	if !p.LosesToHostAccess(namespace) {
		return
	}
	all, _, _ := c.ListNamespaces(ctx, api.Query{Prefix: namespace}) // A failed read only costs the note.
	for _, n := range all {
		if len(n.HostJobs) > 0 && p.LosesToHostAccess(n.Name) {
			fmt.Fprintf(s.Stderr, "Note: namespace %s has host access, so the role %s cannot change or enter anything there. That needs the role operator\n", cli.Printable(n.Name), role)
		}
	}
}
