package command

import (
	"context"
	"slices"
	"strconv"

	"cube/api"
	"cube/api/wording"
	"cube/command/cli"
	"cube/command/show"
)

func newAllocStatus(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "alloc status", Args: "[allocation]", Max: 1, Predict: cli.PredictAllocations,
		Namespaced: true,
		Synopsis:   "List instances or show an instance's status",
		Description: `
Lists the instances of all jobs. With an allocation ID or ID prefix, shows that instance: its state, resources,
addresses, devices, checks, sidecars and hooks, and earlier instances with the same name. If the instance is failing,
also shows its last log lines.

Resource usage and the status of checks, sidecars and hooks are fetched from the node, and are omitted if the node is
unreachable.`,
		Example: `
$ cube alloc status
$ cube alloc status 3afe8858`,
		Flags: read.Declare,
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			if err := read.Check(); err != nil {
				return err
			}
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			if len(args) == 0 {
				return listAllocations(ctx, s, cluster, &read)
			}
			awaitUsage := show.ReadUsageAsync(ctx, s, cluster, api.UsageQuery{Allocations: args, Stale: read.Stale})
			a, err := cli.Query(ctx, s, &read,
				func(ctx context.Context, q api.Query) (*api.Allocation, api.ReadMeta, error) {
					return cluster.Allocation(ctx, args[0], q)
				})
			if err != nil {
				return cli.Failed(err, "reading allocation %q", args[0])
			}
			report := &allocationReport{Allocation: a, Others: otherAllocations(ctx, s, cluster, &read, a)}
			used := awaitUsage()
			if used.UsageReport != nil && len(used.Instances) == 1 {
				report.Usage = &used.Instances[0]
			}
			if done, err := read.Emit(s, report); done {
				return err
			}
			printAllocation(s, read.Format(s), report, used)
			show.Tails(ctx, s, cluster, show.FailingInstances([]*api.Allocation{a}, s.Now()))
			return nil
		},
	}
}

func listAllocations(ctx context.Context, s *cli.Session, cluster api.Cluster, read *cli.ReadFlags) error {
	allocs, err := cli.QueryList(ctx, s, read, cluster, api.CapRead, cluster.ListAllocations)
	if err != nil {
		return cli.Failed(err, "listing allocations")
	}
	allocs = slices.DeleteFunc(allocs, func(a *api.Allocation) bool { return !s.InNamespace(a.Job) })
	if done, err := read.Emit(s, allocs); done {
		return err
	}
	f := read.Format(s)
	t := cli.NewTable("ID", "Instance", "Node", "Version", "Desired", "Status", "Restarts", "Age")
	t.ColorColumn(5, s.Style.State)
	t.NoTruncate = []string{"Instance"}
	t.Optional = []string{"Desired", "Version", "Age", "Restarts"}
	for _, a := range allocs {
		t.Add(f.ID(a.ID), a.Name, a.NodeName, strconv.FormatUint(a.JobVersion, 10), a.Desired.String(),
			show.StatusOf(a), strconv.Itoa(a.Restarts), f.Ago(a.CreatedAt))
	}
	s.PrintTable(f, t)
	return nil
}

// allocationReport is the -json and -t output for a single allocation.
type allocationReport struct {
	*api.Allocation
	Usage *api.InstanceUsage `json:",omitempty"`
	// Others lists the slot's other allocations, starting with the slot's current allocation.
	Others []*api.Allocation `json:",omitempty"`
}

// otherAllocations returns the other allocations in the given allocation's slot.
func otherAllocations(ctx context.Context, s *cli.Session, cluster api.Cluster, read *cli.ReadFlags,
	a *api.Allocation) []*api.Allocation {
	all, _, err := cluster.JobAllocations(ctx, a.Job, api.Query{Stale: read.Stale})
	s.WarnIfUnknown("the slot's other instances", err)
	return slices.DeleteFunc(slices.Clone(all), func(o *api.Allocation) bool {
		return o.SlotKey() != a.SlotKey() || o.ID == a.ID
	})
}

func printAllocation(s *cli.Session, f cli.Format, report *allocationReport, used show.Usage) {
	a := report.Allocation
	var b cli.Block
	b.Add("ID", "%s", a.ID)
	b.Add("Instance", "%s", a.Name)
	b.Add("Job", "%s", a.Job)
	b.Add("Version", "%d", a.JobVersion)
	b.Add("Task", "%s", a.Task)
	b.Add("Node", "%s (%s)", a.NodeName, f.ID(a.NodeID))
	b.Add("Evaluation", "%s", f.ID(a.Evaluation))
	b.Add("Desired", "%s", a.Desired)
	b.AddIf("Reason", a.DesiredReason)
	b.Add("Status", "%s", show.StatusOf(a))
	if a.Phase == api.PhaseRunning {
		b.Add("Health", "%s", a.Health)
	}
	b.AddIf("Message", a.Message)
	if a.Disconnected != nil {
		b.Add("Disconnected", "%s", wording.Disconnected(a.NodeName, a.Disconnected))
	}
	b.Add("Restarts", "%d", a.Restarts)
	if a.ExitCode != nil && !a.StartedAt.IsZero() {
		b.Add("Last Exit", "%s", show.LastExit(a))
	}
	b.Add("Reserved", "CPU %s, memory %s, disk %s", api.FormatCPU(a.Resources.CPU), api.FormatMiB(a.Resources.Memory),
		api.FormatMiB(a.Resources.Disk))
	if a.Phase == api.PhaseRunning {
		b.Add("Used", "CPU %s, memory %s", used.CPU(a), used.Memory(a))
	}
	b.AddIf("Replaces", optionalID(f, a.Replaces))
	b.AddIf("Replaced By", optionalID(f, a.ReplacedBy))
	b.Add("Created", "%s", f.Ago(a.CreatedAt))
	b.Add("Started", "%s", f.Ago(a.StartedAt))
	if !a.StartedAt.IsZero() {
		b.Add("Finished", "%s", f.Ago(a.FinishedAt))
	}
	s.Print(b.Render(s.Style))
	printAllocResources(s, f, a)
	if report.Usage != nil {
		show.Checks(s, report.Usage.Checks)
		show.Parts(s, f, report.Usage.Parts)
	}
	printOthers(s, f, a, report.Others)
	if a.Restarts > 0 {
		hint := "Restarted " + cli.CountOf(a.Restarts, "time") +
			". 'cube logs -alloc " + f.ID(a.ID) + "' also shows the logs of earlier runs"
		s.Print("\n" + s.Style.Paint(cli.Faint, hint) + "\n")
	}
}

func printAllocResources(s *cli.Session, f cli.Format, a *api.Allocation) {
	if len(a.Ports) > 0 {
		s.Section("Addresses")
		t := cli.NewTable("Label", "Address", "To")
		for _, p := range a.Ports {
			t.Add(p.Label, show.HostPort(a, p), strconv.Itoa(p.To))
		}
		s.PrintTable(f, t)
	}
	if len(a.Devices) > 0 {
		s.Section("Devices")
		t := cli.NewTable("Type", "ID", "Share")
		t.NoTruncate = []string{"ID"}
		for _, d := range a.Devices {
			t.Add(d.Type, d.ID, api.FormatShare(d.Share))
		}
		s.PrintTable(f, t)
	}
	show.AllocVolumes(s, f, a)
}

// printOthers prints the other instances in the same slot and why they stopped.
func printOthers(s *cli.Session, f cli.Format, a *api.Allocation, others []*api.Allocation) {
	if len(others) == 0 {
		return
	}
	s.Section("Other instances of " + cli.Printable(a.Name))
	t := cli.NewTable("ID", "Node", "Version", "Desired", "Status", "Restarts", "Created", "Ended", "Message")
	t.ColorColumn(4, s.Style.State)
	for _, o := range others {
		why := o.Message
		if why == "" {
			why = o.DesiredReason
		}
		t.Add(f.ID(o.ID), o.NodeName, strconv.FormatUint(o.JobVersion, 10), o.Desired.String(), show.StatusOf(o),
			strconv.Itoa(o.Restarts), f.Ago(o.CreatedAt), f.Ago(o.FinishedAt), why)
	}
	s.PrintTable(f, t)
}

func optionalID(f cli.Format, id string) string {
	if id == "" {
		return ""
	}
	return f.ID(id)
}
