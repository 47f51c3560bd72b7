package command

import (
	"context"
	"slices"
	"strconv"

	"cube/api"
)

func newNamespaceList(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "namespace list",
		synopsis:    "List namespaces and their quota usage",
		description: "Lists the namespaces that have jobs or a quota, and their reserved resources.",
		example:     "$ cube namespace list",
		flags:       read.declare,
		run: readAndShow(&read, "listing namespaces",
			func(ctx context.Context, s *session, c api.Cluster, _ []string) ([]*api.Namespace, error) {
				return query(ctx, s, &read, c.ListNamespaces)
			}, printNamespaces),
	}
}

func printNamespaces(s *session, f format, all []*api.Namespace) {
	columns := []string{"Name", "Jobs", "Instances", "CPU", "Memory"}
	hasPreviews := slices.ContainsFunc(all, func(n *api.Namespace) bool { return n.Preview != nil })
	if hasPreviews {
		columns = append(columns, "Preview")
	}
	if slices.ContainsFunc(all, func(n *api.Namespace) bool { return len(n.HostJobs) > 0 }) {
		columns = append(columns, "Host access")
	}
	t := newTable(columns...)
	for _, n := range all {
		instances, cpu, memory := quotaUsage(n, "")
		row := []string{n.Name, strconv.Itoa(n.Jobs), instances, cpu, memory}
		if n.Preview != nil {
			row = append(row, describePreview(s, n.Preview))
		} else if hasPreviews {
			row = append(row, "no")
		}
		hostAccess := "no"
		if len(n.HostJobs) > 0 {
			hostAccess = "yes"
		}
		t.add(append(row, hostAccess)[:len(columns)]...)
	}
	s.printTable(f, t)
}
