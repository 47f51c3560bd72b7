package command

import (
	"cmp"
	"context"
	"strconv"
	"strings"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
)

func newNamespaceStatus(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "namespace status", Args: "<namespace>", Min: 1, Max: 1, Predict: cli.PredictNamespaces,
		Synopsis:    "Show a namespace and its quota",
		Description: "Shows a namespace's quota, how much of it is in use, and which jobs it is blocking.",
		Example:     "$ cube namespace status shop",
		Flags:       read.Declare,
		Run: cli.ReadAndShow(&read, "reading namespace %q",
			func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) (*api.Namespace, error) {
				return cli.Query(ctx, s, &read,
					func(ctx context.Context, q api.Query) (*api.Namespace, api.ReadMeta, error) {
						return c.Namespace(ctx, args[0], q)
					})
			}, printNamespace),
	}
}

func printNamespace(s *cli.Session, _ cli.Format, n *api.Namespace) {
	unlimited := " (no limit)"
	if n.Preview != nil {
		unlimited = " (counts in " + string(api.RootNamespace(n.Name)) + ")"
	}
	instances, cpu, memory := quotaUsage(n, unlimited)
	var b cli.Block
	b.Add("Name", "%s", n.Name)
	b.Add("Jobs", "%d", n.Jobs)
	b.Add("Instances", "%s", instances)
	b.Add("CPU", "%s", cpu)
	b.Add("Memory", "%s", memory)
	if n.Preview != nil {
		b.Add("Preview", "%s", describePreview(s, n.Preview))
	} else {
		storedMiB := (n.StoredBytes + 1<<20 - 1) >> 20 // rounded up
		limitMiB := n.Quota.StoredLimit(api.RootNamespace(n.Name)) >> 20
		b.Add("Stored", "%s of %s", api.FormatMiB(storedMiB), api.FormatMiB(limitMiB))
	}
	if limit := n.Quota.Previews; limit != nil {
		b.Add("Previews", "up to %d, at *.%s", *limit, n.Quota.PreviewDomain)
	}
	if hosts := n.Quota.Hosts; hosts != nil {
		b.Add("Hosts", "%s", cmp.Or(strings.Join(*hosts, ", "), "none"))
	}
	if len(n.Blocked) > 0 {
		b.Add("Waiting", "%s", show.SomeNames(n.Blocked))
	}
	if len(n.HostJobs) > 0 {
		b.Add("Host access", "%s", show.SomeNames(n.HostJobs))
	}
	s.Print(b.Render(s.Style))
	if len(n.HostJobs) > 0 {
		s.Print("\nOnly operators and admins can change or enter anything here, until the jobs with host access are purged.\n")
	}
	if n.Exceeded() {
		s.Print("\nThe namespace is over its quota. Existing instances keep running, but new ones have to wait.\n")
	}
}

// quotaUsage formats each resource as "2 of 20". If a resource has no limit, it returns the usage followed by the
// "unlimited" argument.
func quotaUsage(n *api.Namespace, unlimited string) (instances, cpu, memory string) {
	usage := func(used int64, limit *int64, format func(int64) string) string {
		if limit == nil {
			return format(used) + unlimited
		}
		return format(used) + " of " + format(*limit)
	}
	return usage(n.Used.Instances, n.Quota.Instances, func(n int64) string { return strconv.FormatInt(n, 10) }),
		usage(n.Used.CPU, n.Quota.CPU, api.FormatCPU), usage(n.Used.Memory, n.Quota.Memory, api.FormatMiB)
}
