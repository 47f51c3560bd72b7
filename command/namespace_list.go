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
	if slices.ContainsFunc(all, func(n *api.Namespace) bool { return n.Preview != nil }) {
		columns = append(columns, "Preview")
	}
	t := newTable(columns...)
	for _, n := range all {
		instances, cpu, memory := quotaUsage(n, "")
		preview := "no"
		if n.Preview != nil {
			preview = describePreview(s, n.Preview)
		}
		t.add([]string{n.Name, strconv.Itoa(n.Jobs), instances, cpu, memory, preview}[:len(columns)]...)
	}
	s.printTable(f, t)
}
