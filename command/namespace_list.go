package command

import (
	"context"
	"slices"
	"strconv"

	"cube/api"
	"cube/command/cli"
)

func newNamespaceList(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "namespace list",
		Synopsis:    "List namespaces and their quota usage",
		Description: "Lists the namespaces that have jobs or a quota, and their reserved resources.",
		Example:     "$ cube namespace list",
		Flags:       read.Declare,
		Run: cli.ReadAndShow(&read, "listing namespaces",
			func(ctx context.Context, s *cli.Session, c api.Cluster, _ []string) ([]*api.Namespace, error) {
				return cli.Query(ctx, s, &read, c.ListNamespaces)
			}, printNamespaces),
	}
}

func printNamespaces(s *cli.Session, f cli.Format, all []*api.Namespace) {
	columns := []string{"Name", "Jobs", "Instances", "CPU", "Memory"}
	hasPreviews := slices.ContainsFunc(all, func(n *api.Namespace) bool { return n.Preview != nil })
	if hasPreviews {
		columns = append(columns, "Preview")
	}
	hasHostJobs := slices.ContainsFunc(all, func(n *api.Namespace) bool { return len(n.HostJobs) > 0 })
	if hasHostJobs {
		columns = append(columns, "Host access")
	}
	t := cli.NewTable(columns...)
	for _, n := range all {
		instances, cpu, memory := quotaUsage(n, "")
		row := []string{n.Name, strconv.Itoa(n.Jobs), instances, cpu, memory}
		if n.Preview != nil {
			row = append(row, describePreview(s, n.Preview))
		} else if hasPreviews {
			row = append(row, "no")
		}
		if hasHostJobs {
			row = append(row, cli.YesNo(len(n.HostJobs) > 0))
		}
		t.Add(row...)
	}
	s.PrintTable(f, t)
}
