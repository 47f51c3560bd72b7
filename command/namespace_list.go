package command

import (
	"context"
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
	t := newTable("Name", "Jobs", "Instances", "CPU", "Memory")
	for _, n := range all {
		instances, cpu, memory := quotaUsage(n, "")
		t.add(n.Name, strconv.Itoa(n.Jobs), instances, cpu, memory)
	}
	s.printTable(f, t)
}
