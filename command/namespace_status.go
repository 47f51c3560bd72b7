package command

import (
	"cmp"
	"context"
	"strconv"
	"strings"

	"cube/api"
)

func newNamespaceStatus(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "namespace status", args: "<namespace>", min: 1, max: 1, predict: predictNamespaces,
		synopsis:    "Show a namespace and its quota",
		description: "Shows a namespace's quota, how much of it is in use, and which jobs it is blocking.",
		example:     "$ cube namespace status shop",
		flags:       read.declare,
		run: readAndShow(&read, "reading namespace %q",
			func(ctx context.Context, s *session, c api.Cluster, args []string) (*api.Namespace, error) {
				return query(ctx, s, &read, func(ctx context.Context, q api.Query) (*api.Namespace,
					api.ReadMeta, error) {
					return c.Namespace(ctx, args[0], q)
				})
			}, printNamespace),
	}
}

func printNamespace(s *session, _ format, n *api.Namespace) {
	unlimited := " (no limit)"
	if n.Preview != nil {
		unlimited = " (counts in " + string(api.RootNamespace(n.Name)) + ")"
	}
	instances, cpu, memory := quotaUsage(n, unlimited)
	var b block
	b.add("Name", "%s", n.Name)
	b.add("Jobs", "%d", n.Jobs)
	b.add("Instances", "%s", instances)
	b.add("CPU", "%s", cpu)
	b.add("Memory", "%s", memory)
	if n.Preview != nil {
		b.add("Preview", "%s", describePreview(s, n.Preview))
	} else {
		b.add("Stored", "%s of %s", api.FormatMiB((n.StoredBytes+1<<20-1)>>20),
			api.FormatMiB(n.Quota.StoredLimit(api.RootNamespace(n.Name))>>20))
	}
	if limit := n.Quota.Previews; limit != nil {
		b.add("Previews", "up to %d, at *.%s", *limit, n.Quota.PreviewDomain)
	}
	if hosts := n.Quota.Hosts; hosts != nil {
		b.add("Hosts", "%s", cmp.Or(strings.Join(*hosts, ", "), "none"))
	}
	if len(n.Blocked) > 0 {
		b.add("Waiting", "%s", someNames(n.Blocked))
	}
	if len(n.HostJobs) > 0 {
		b.add("Host access", "%s", someNames(n.HostJobs))
	}
	s.print(b.render(s.style))
	if len(n.HostJobs) > 0 {
		s.print("\nOnly operators and admins can change or enter anything here, until the jobs with host access are purged.\n")
	}
	if n.Exceeded() {
		s.print("\nThe namespace is over its quota. Existing instances keep running, but new ones have to wait.\n")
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
