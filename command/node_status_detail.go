package command

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/command/cli"
	"cube/command/show"
)

const (
	// nodeEventsRead is the number of events to fetch for a node.
	nodeEventsRead = 200
	// nodeEvents is the number of events to show per topic. Each topic has its own limit so that frequent instance
	// events don't crowd out node events.
	nodeEvents = 5
	// nodeEventsTimeout is the timeout for fetching a node's events.
	nodeEventsTimeout = 3 * time.Second
)

// nodeReport is the -json and -t output for a single node.
type nodeReport struct {
	*api.NodeView
	Instances []*api.Allocation
	Usage     *api.UsageReport `json:",omitempty"`
	Draining  *api.DrainStatus `json:",omitempty"` // set while the node is draining
	Events    []*api.EventView `json:",omitempty"` // recent events, oldest first
}

func nodeDetail(ctx context.Context, s *cli.Session, cluster api.Cluster, read *cli.ReadFlags, nameOrID string) error {
	awaitProblems := readProblemsAsync(ctx, s, cluster, read, api.ProblemFilter{Node: nameOrID})
	node, err := cli.Query(ctx, s, read, func(ctx context.Context, q api.Query) (*api.NodeView, api.ReadMeta, error) {
		return cluster.Node(ctx, nameOrID, q)
	})
	if err != nil {
		return cli.Failed(err, "reading node %q", nameOrID)
	}
	awaitUsage := show.ReadUsageAsync(ctx, s, cluster, api.UsageQuery{Nodes: []string{node.ID}, Stale: read.Stale})
	report := nodeReport{NodeView: node}
	readInstances := func(ctx context.Context, q api.Query) ([]*api.Allocation, api.ReadMeta, error) {
		return cluster.NodeAllocations(ctx, node.ID, q)
	}
	report.Instances, err = cli.Query(ctx, s, read, readInstances)
	if err != nil {
		return cli.Failed(err, "listing allocations on node %q", nameOrID)
	}
	if node.Drain.Active() {
		readDrain := func(ctx context.Context, q api.Query) (*api.DrainStatus, api.ReadMeta, error) {
			return cluster.NodeDrain(ctx, node.ID, q)
		}
		report.Draining, err = cli.Query(ctx, s, read, readDrain)
		if err != nil {
			return cli.Failed(err, "reading drain status for node %q", nameOrID)
		}
	}
	report.Events = latestPerTopic(eventsOfNode(ctx, s, cluster, node.ID), nodeEvents)
	used := awaitUsage()
	report.Usage = used.UsageReport
	if done, err := read.Emit(s, report); done {
		return err
	}
	f := read.Format(s)
	printNode(s, f, node)
	problems := awaitProblems()
	show.Problems(s, problems.Problems, problems.More)
	if report.Draining != nil {
		s.Section("Drain")
		for _, line := range report.Draining.Lines() {
			s.Print(cli.Printable(line) + "\n")
		}
	}
	printResources(s, f, node, used.Sum(report.Instances))
	printNodeInstances(s, f, report.Instances, used)
	printDevices(s, f, node)
	show.NodeVolumes(s, f, node)
	printDrivers(s, node)
	printAttributes(s, f, node)
	printPairs(s, "Meta", node.Meta)
	show.RecentEvents(s, f, report.Events)
	return nil
}

// eventsOfNode returns a node's recent events.
func eventsOfNode(ctx context.Context, s *cli.Session, cluster api.Cluster, node string) (events []*api.EventView) {
	ctx, cancel := context.WithTimeout(ctx, nodeEventsTimeout)
	defer cancel()
	request := api.EventRequest{Node: node, Topics: []api.Topic{api.TopicNode, api.TopicAllocation},
		Tail: nodeEventsRead}
	err := cluster.Events(ctx, request, func(b api.EventBatch) error {
		events = append(events, b.Events...)
		return nil
	})
	s.WarnIfUnknown("the recent events", err)
	return events
}

// latestPerTopic returns the latest n events for each topic, preserving their order.
func latestPerTopic(events []*api.EventView, n int) []*api.EventView {
	var kept []*api.EventView
	seen := map[api.Topic]int{}
	for _, e := range slices.Backward(events) {
		seen[e.Topic]++
		if seen[e.Topic] <= n {
			kept = append(kept, e)
		}
	}
	slices.Reverse(kept)
	return kept
}

func printNode(s *cli.Session, f cli.Format, n *api.NodeView) {
	var b cli.Block
	b.Add("ID", "%s", n.ID)
	b.Add("Name", "%s", n.Name)
	b.Add("Datacenter", "%s", n.Datacenter)
	address := n.Address
	if alias := n.LoopbackAlias(); alias != "" {
		address += " (from containers: " + alias + ")"
	}
	if external := n.ExternalAddress(); external != "" {
		address += " (from other networks: " + external + ")"
	}
	b.Add("Address", "%s", address)
	if private := n.Network.Address; private.IsValid() {
		b.Add("Private IP", "%s", private)
	}
	if tunnel := wording.Tunnel(&n.Node); tunnel != "" {
		b.Add("Tunnel", "%s", tunnel)
	}
	if e := n.Edge; e != nil {
		b.Add("Edge", "HTTP port %d, HTTPS port %d", e.HTTPPort, e.HTTPSPort)
		if e.Local {
			b.Add("Routes", "%s", wording.LocalEdge(n.Name))
		}
		if !n.EdgeAllowed {
			b.Add("HTTPS", "not allowed. If you trust the node, run 'cube node edge -allow %.8s'", n.ID)
		}
	}
	b.Add("Version", "%s", n.Version)
	b.Add("Status", "%s", nodeStatusOf(n))
	b.AddIf("Reason", wording.Reason(n.StatusReason))
	b.Add("Since", "%s", f.Ago(n.StatusAt))
	b.Add("Eligibility", "%s", eligibilityText(f, n))
	if n.Drain != nil {
		b.Add("Drain", "%s", show.DrainText(n.Drain, f.Now))
	}
	if n.State != api.NodeStateUnknown {
		b.Add("Connected", "%s", cli.YesNo(n.Connected))
		b.Add("Last Contact", "%s", f.Ago(n.LastContact))
		running := fmt.Sprintf("%d of %s", n.Running, cli.CountOf(n.Allocations, "instance"))
		if n.Status == api.NodeDown {
			running = "unknown, because the servers can't reach the node"
		}
		b.Add("Running", "%s", running)
	}
	s.Print(b.Render(s.Style))
}

// printResources shows the node's capacity, reserved resources and actual usage.
func printResources(s *cli.Session, f cli.Format, n *api.NodeView, sum show.UsageSum) {
	s.Section("Resources")
	t := cli.NewTable("", "Capacity", "Reserved", "Used by Instances", "Total Used")
	t.Blank = show.UnknownValue
	load := n.Load
	if load == nil || n.Status == api.NodeDown { // the load is stale if the node is down
		load = &api.NodeLoad{}
	}
	add := func(name string, format func(int64) string, share func(used, total int64) string, held, total int64,
		used string, machineUsed, machineTotal int64) {
		machine := ""
		if machineTotal > 0 {
			machine = share(machineUsed, machineTotal)
		}
		t.Add(name, format(total), cli.ReservedOf(format, held, total), used, machine)
	}
	cpu, memory := "", ""
	if sum.Measured > 0 || sum.Running == 0 {
		cpu, memory = api.FormatCPU(sum.Used.CPU), api.FormatMiB(sum.Used.Memory)
	}
	add("CPU", api.FormatCPU, cli.CPUShare, n.Held.CPU, n.Resources.CPU, cpu, load.CPU, load.CPUTotal)
	add("Memory", api.FormatMiB, cli.MiBShare, n.Held.Memory, n.Resources.Memory, memory, load.Memory, load.MemoryTotal)
	add("Disk", api.FormatMiB, cli.MiBShare, n.Held.Disk, n.Resources.Disk, "", load.Disk, load.DiskTotal)
	s.PrintTable(f, t)
	if *load != (api.NodeLoad{}) {
		s.Print(fmt.Sprintf("Load average: %.2f (1 min), %.2f (5 min); uptime: %s\n", load.Load1, load.Load5,
			cli.Duration(load.Uptime)))
	}
}

// printNodeInstances lists the instances on a node. Terminal instances are only shown with -verbose, except for failed
// instances that have not been replaced.
func printNodeInstances(s *cli.Session, f cli.Format, allocs []*api.Allocation, used show.Usage) {
	shown, hidden := allocs, 0
	if !f.Verbose {
		shown = slices.DeleteFunc(slices.Clone(allocs), func(a *api.Allocation) bool {
			awaitsReplacement := a.Phase == api.PhaseFailed && a.Desired == api.DesiredRun && a.ReplacedBy == ""
			return a.Phase.Terminal() && !awaitsReplacement
		})
		hidden = len(allocs) - len(shown)
	}
	s.Section("Instances")
	if len(shown) == 0 {
		s.Print("None\n")
	} else {
		t := cli.NewTable("Instance", "ID", "Version", "Desired", "Status", "Health", "CPU", "Memory", "Restarts",
			"Age", "Address")
		t.ColorColumn(4, s.Style.State)
		t.ColorColumn(5, s.Style.State)
		show.PrioritizeInstanceColumns(t)
		for _, a := range shown {
			t.Add(a.Name, f.ID(a.ID), strconv.FormatUint(a.JobVersion, 10), a.Desired.String(), show.StatusOf(a),
				show.HealthOf(a), used.CPU(a), used.Memory(a), strconv.Itoa(a.Restarts), f.Ago(a.CreatedAt),
				show.Addresses(a))
		}
		s.PrintTable(f, t)
	}
	if sum := used.Sum(allocs).Text(); sum != "" {
		s.Print(sum + "\n")
	}
	for _, note := range used.Notes() {
		s.Print(note + "\n")
	}
	if hidden > 0 {
		note := cli.CountOf(hidden, "ended instance") + " not shown. Use -verbose to list all"
		s.Print(s.Style.Paint(cli.Faint, note) + "\n")
	}
}

func printDrivers(s *cli.Session, n *api.NodeView) {
	s.Section("Drivers")
	t := cli.NewTable("Driver", "Detected", "Healthy", "Reason")
	for _, name := range cli.SortedKeys(n.Drivers) {
		d := n.Drivers[name]
		t.Add(name, cli.YesNo(d.Detected), cli.YesNo(d.Healthy), d.Reason)
	}
	s.Print(t.Render(s.Style, 0)) // don't truncate error messages
}

// defaultAttributes returns the attributes that are always shown.
func defaultAttributes() []string {
	return []string{"cpu.arch", "cpu.cores", "cpu.model", "driver.docker.version", "kernel.name", "kernel.version",
		"os.name", "os.version"}
}

// printAttributes prints the node's most important attributes, or all of them if -verbose is set.
func printAttributes(s *cli.Session, f cli.Format, n *api.NodeView) {
	shown := map[string]string{}
	for name, value := range n.Attributes {
		if f.Verbose || slices.Contains(defaultAttributes(), name) {
			shown[name] = value
		}
	}
	printPairs(s, "Attributes", shown)
	if more := len(n.Attributes) - len(shown); more > 0 {
		note := cli.CountOf(more, "more attribute") + " not shown. Use -verbose to list all"
		s.Print(s.Style.Paint(cli.Faint, note) + "\n")
	}
}

// printDevices lists the node's devices and how much of each is reserved.
func printDevices(s *cli.Session, f cli.Format, n *api.NodeView) {
	held := map[string]int{}
	for _, u := range n.DeviceUse {
		held[u.ID] = u.Held
	}
	t := cli.NewTable("Type", "Model", "ID", "Reserved", "Attributes")
	t.NoTruncate = []string{"ID"}
	t.Optional = []string{"Attributes"}
	for _, g := range n.Devices {
		for _, id := range g.IDs {
			t.Add(g.Type, g.Model, id, deviceShare(held[id]), pairsText(g.Attributes))
		}
	}
	for _, u := range n.DeviceUse {
		if u.Gone {
			t.Add(u.Type, u.Model, u.ID, deviceShare(u.Held), "no longer on the node")
		}
	}
	if len(t.Rows) > 0 {
		s.Section("Devices")
		s.PrintTable(f, t)
	}
}

// deviceShare formats the reserved share of a device, such as "0.5 of 1".
func deviceShare(held int) string { return api.FormatShare(held) + " of 1" }

// pairsText formats m as key=value pairs, such as "memory_gib=40, vendor=nvidia".
func pairsText(m map[string]string) string {
	var all []string
	for _, k := range cli.SortedKeys(m) {
		all = append(all, k+"="+m[k])
	}
	return strings.Join(all, ", ")
}

func printPairs(s *cli.Session, title string, pairs map[string]string) {
	if len(pairs) == 0 {
		return
	}
	s.Section(title)
	var b cli.Block
	for _, k := range cli.SortedKeys(pairs) {
		b.Add(cli.Printable(k), "%s", pairs[k])
	}
	s.Print(b.Render(cli.Style{}))
}
