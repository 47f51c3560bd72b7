package command

import (
	"context"
	"slices"
	"strconv"

	"cube/api"
	"cube/api/wording"
)

func newAllocStatus(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "alloc status", args: "[allocation]", max: 1, predict: predictAllocations,
		namespaced: true,
		synopsis:   "List instances or show an instance's status",
		description: `
Lists the instances of all jobs. With an allocation ID or ID prefix, shows that instance: its state, resources,
addresses, devices, checks, sidecars and hooks, and earlier instances with the same name. If the instance is failing,
also shows its last log lines.

Resource usage and the status of checks, sidecars and hooks are fetched from the node, and are omitted if the node is
unreachable.`,
		example: `
$ cube alloc status
$ cube alloc status 3afe8858`,
		flags: read.declare,
		run: func(ctx context.Context, s *session, args []string) error {
			if err := read.check(); err != nil {
				return err
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			if len(args) == 0 {
				return listAllocations(ctx, s, cluster, &read)
			}
			awaitUsage := readUsageAsync(ctx, s, cluster, api.UsageQuery{Allocations: args, Stale: read.stale})
			a, err := query(ctx, s, &read,
				func(ctx context.Context, q api.Query) (*api.Allocation, api.ReadMeta, error) {
					return cluster.Allocation(ctx, args[0], q)
				})
			if err != nil {
				return failed(err, "reading allocation %q", args[0])
			}
			report := &allocationReport{Allocation: a, Others: otherAllocations(ctx, s, cluster, &read, a)}
			used := awaitUsage()
			if used.UsageReport != nil && len(used.Instances) == 1 {
				report.Usage = &used.Instances[0]
			}
			if done, err := read.emit(s, report); done {
				return err
			}
			printAllocation(s, read.format(s), report, used)
			printTails(ctx, s, cluster, failingInstances([]*api.Allocation{a}, s.Now()))
			return nil
		},
	}
}

func listAllocations(ctx context.Context, s *session, cluster api.Cluster, read *readFlags) error {
	allocs, err := queryList(ctx, s, read, cluster, api.CapRead, cluster.ListAllocations)
	if err != nil {
		return failed(err, "listing allocations")
	}
	allocs = slices.DeleteFunc(allocs, func(a *api.Allocation) bool { return !s.inNamespace(a.Job) })
	if done, err := read.emit(s, allocs); done {
		return err
	}
	f := read.format(s)
	t := newTable("ID", "Instance", "Node", "Version", "Desired", "Status", "Restarts", "Age")
	t.colorColumn(5, s.style.state)
	t.noTruncate, t.optional = []string{"Instance"}, []string{"Desired", "Version", "Age", "Restarts"}
	for _, a := range allocs {
		t.add(f.id(a.ID), a.Name, a.NodeName, strconv.FormatUint(a.JobVersion, 10), a.Desired.String(),
			statusOf(a), strconv.Itoa(a.Restarts), f.ago(a.CreatedAt))
	}
	s.printTable(f, t)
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
func otherAllocations(ctx context.Context, s *session, cluster api.Cluster, read *readFlags,
	a *api.Allocation) []*api.Allocation {
	all, _, err := cluster.JobAllocations(ctx, a.Job, api.Query{Stale: read.stale})
	s.warnIfUnknown("the slot's other instances", err)
	return slices.DeleteFunc(slices.Clone(all), func(o *api.Allocation) bool {
		return o.SlotKey() != a.SlotKey() || o.ID == a.ID
	})
}

func printAllocation(s *session, f format, report *allocationReport, used usage) {
	a := report.Allocation
	var b block
	b.add("ID", "%s", a.ID)
	b.add("Instance", "%s", a.Name)
	b.add("Job", "%s", a.Job)
	b.add("Version", "%d", a.JobVersion)
	b.add("Task", "%s", a.Task)
	b.add("Node", "%s (%s)", a.NodeName, f.id(a.NodeID))
	b.add("Evaluation", "%s", f.id(a.Evaluation))
	b.add("Desired", "%s", a.Desired)
	b.addIf("Reason", a.DesiredReason)
	b.add("Status", "%s", statusOf(a))
	if a.Phase == api.PhaseRunning {
		b.add("Health", "%s", a.Health)
	}
	b.addIf("Message", a.Message)
	if a.Disconnected != nil {
		b.add("Disconnected", "%s", wording.Disconnected(a.NodeName, a.Disconnected))
	}
	b.add("Restarts", "%d", a.Restarts)
	if a.ExitCode != nil && !a.StartedAt.IsZero() {
		b.add("Last Exit", "%s", lastExit(a))
	}
	b.add("Reserved", "CPU %s, memory %s, disk %s", api.FormatCPU(a.Resources.CPU), api.FormatMiB(a.Resources.Memory),
		api.FormatMiB(a.Resources.Disk))
	if a.Phase == api.PhaseRunning {
		b.add("Used", "CPU %s, memory %s", used.cpu(a), used.memory(a))
	}
	b.addIf("Replaces", optionalID(f, a.Replaces))
	b.addIf("Replaced By", optionalID(f, a.ReplacedBy))
	b.add("Created", "%s", f.ago(a.CreatedAt))
	b.add("Started", "%s", f.ago(a.StartedAt))
	if !a.StartedAt.IsZero() {
		b.add("Finished", "%s", f.ago(a.FinishedAt))
	}
	s.print(b.render(s.style))
	printAllocResources(s, f, a)
	if report.Usage != nil {
		printChecks(s, report.Usage.Checks)
		printParts(s, f, report.Usage.Parts)
	}
	printOthers(s, f, a, report.Others)
	if a.Restarts > 0 {
		s.print("\n" +
			s.style.paint(faint,
				"Restarted "+countOf(a.Restarts,
					"time")+". 'cube logs -alloc "+f.id(a.ID)+"' also shows the logs of earlier runs") + "\n")
	}
}

func printAllocResources(s *session, f format, a *api.Allocation) {
	if len(a.Ports) > 0 {
		s.section("Addresses")
		t := newTable("Label", "Address", "To")
		for _, p := range a.Ports {
			t.add(p.Label, hostPort(a, p), strconv.Itoa(p.To))
		}
		s.printTable(f, t)
	}
	if len(a.Devices) > 0 {
		s.section("Devices")
		t := newTable("Type", "ID", "Share")
		t.noTruncate = []string{"ID"}
		for _, d := range a.Devices {
			t.add(d.Type, d.ID, api.FormatShare(d.Share))
		}
		s.printTable(f, t)
	}
	printAllocVolumes(s, f, a)
}

// printOthers prints the other instances in the same slot and why they stopped.
func printOthers(s *session, f format, a *api.Allocation, others []*api.Allocation) {
	if len(others) == 0 {
		return
	}
	s.section("Other instances of " + printable(a.Name))
	t := newTable("ID", "Node", "Version", "Desired", "Status", "Restarts", "Created", "Ended", "Message")
	t.colorColumn(4, s.style.state)
	for _, o := range others {
		why := o.Message
		if why == "" {
			why = o.DesiredReason
		}
		t.add(f.id(o.ID), o.NodeName, strconv.FormatUint(o.JobVersion, 10), o.Desired.String(), statusOf(o),
			strconv.Itoa(o.Restarts), f.ago(o.CreatedAt), f.ago(o.FinishedAt), why)
	}
	s.printTable(f, t)
}

func optionalID(f format, id string) string {
	if id == "" {
		return ""
	}
	return f.id(id)
}
