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

func nodeDetail(ctx context.Context, s *session, cluster api.Cluster, read *readFlags, nameOrID string) error {
	node, err := query(ctx, s, read, func(ctx context.Context, q api.Query) (*api.NodeView, api.ReadMeta, error) {
		return cluster.Node(ctx, nameOrID, q)
	})
	if err != nil {
		return failed(err, "reading node %q", nameOrID)
	}
	awaitUsage := readUsageAsync(ctx, s, cluster, api.UsageQuery{Nodes: []string{node.ID}, Stale: read.stale})
	report := nodeReport{NodeView: node}
	report.Instances,
		err = query(ctx, s, read, func(ctx context.Context, q api.Query) ([]*api.Allocation, api.ReadMeta, error) {
		return cluster.NodeAllocations(ctx, node.ID, q)
	})
	if err != nil {
		return failed(err, "listing allocations on node %q", nameOrID)
	}
	if node.Drain.Active() {
		report.Draining,
			err = query(ctx, s, read, func(ctx context.Context, q api.Query) (*api.DrainStatus, api.ReadMeta, error) {
			return cluster.NodeDrain(ctx, node.ID, q)
		})
		if err != nil {
			return failed(err, "reading drain status for node %q", nameOrID)
		}
	}
	report.Events = latestPerTopic(eventsOfNode(ctx, s, cluster, node.ID), nodeEvents)
	used := awaitUsage()
	report.Usage = used.UsageReport
	if done, err := read.emit(s, report); done {
		return err
	}
	f := read.format(s)
	printNode(s, f, node)
	if report.Draining != nil {
		s.section("Drain")
		for _, line := range report.Draining.Lines() {
			s.print(printable(line) + "\n")
		}
	}
	printResources(s, f, node, used.sum(report.Instances))
	printNodeInstances(s, f, report.Instances, used)
	printDevices(s, f, node)
	printNodeVolumes(s, f, node)
	printDrivers(s, node)
	printAttributes(s, f, node)
	printPairs(s, "Meta", node.Meta)
	printRecent(s, f, report.Events)
	return nil
}

// eventsOfNode returns a node's recent events.
func eventsOfNode(ctx context.Context, s *session, cluster api.Cluster, node string) (events []*api.EventView) {
	ctx, cancel := context.WithTimeout(ctx, nodeEventsTimeout)
	defer cancel()
	request := api.EventRequest{Node: node, Topics: []api.Topic{api.TopicNode, api.TopicAllocation},
		Tail: nodeEventsRead}
	err := cluster.Events(ctx, request, func(b api.EventBatch) error {
		events = append(events, b.Events...)
		return nil
	})
	s.warnIfUnknown("the recent events", err)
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

func printNode(s *session, f format, n *api.NodeView) {
	var b block
	b.add("ID", "%s", n.ID)
	b.add("Name", "%s", n.Name)
	b.add("Datacenter", "%s", n.Datacenter)
	address := n.Address
	if alias := n.LoopbackAlias(); alias != "" {
		address += " (from containers: " + alias + ")"
	}
	if external := n.ExternalAddress(); external != "" {
		address += " (from other networks: " + external + ")"
	}
	b.add("Address", "%s", address)
	if private := n.Network.Address; private.IsValid() {
		b.add("Private IP", "%s", private)
	}
	if tunnel := wording.Tunnel(&n.Node); tunnel != "" {
		b.add("Tunnel", "%s", tunnel)
	}
	if e := n.Edge; e != nil {
		b.add("Edge", "HTTP port %d, HTTPS port %d", e.HTTPPort, e.HTTPSPort)
		if e.Local {
			b.add("Routes", "%s", wording.LocalEdge(n.Name))
		}
		if !n.EdgeAllowed {
			b.add("HTTPS", "not allowed. If you trust the node, run 'cube node edge -allow %.8s'", n.ID)
		}
	}
	b.add("Version", "%s", n.Version)
	b.add("Status", "%s", nodeStatusOf(n))
	b.addIf("Reason", wording.Reason(n.StatusReason))
	b.add("Since", "%s", f.ago(n.StatusAt))
	b.add("Eligibility", "%s", eligibilityText(f, n))
	if n.Drain != nil {
		b.add("Drain", "%s", drainText(n.Drain, f.now))
	}
	b.add("Connected", "%s", yesNo(n.Connected))
	b.add("Last Contact", "%s", f.ago(n.LastContact))
	b.add("Running", "%d of %s", n.Running, countOf(n.Allocations, "instance"))
	s.print(b.render(s.style))
	if list := wording.NodeProblems(&n.Node, !n.Connected); len(list) > 0 {
		s.section("Problems")
		for _, line := range list {
			s.print(printable(line) + "\n")
		}
	}
}

// printResources shows the node's capacity, reserved resources and actual usage.
func printResources(s *session, f format, n *api.NodeView, sum usageSum) {
	s.section("Resources")
	t := newTable("", "Capacity", "Reserved", "Used by Instances", "Total Used")
	t.blank = unknownValue
	load := n.Load
	if load == nil || n.Status == api.NodeDown { // the load is stale if the node is down
		load = &api.NodeLoad{}
	}
	add := func(name string, format func(int64) string, share func(used, total int64) string, held, total int64,
		used string, loaded, whole int64) {
		machine := ""
		if whole > 0 {
			machine = share(loaded, whole)
		}
		t.add(name, format(total), reservedOf(format, held, total), used, machine)
	}
	cpu, memory := "", ""
	if sum.measured > 0 || sum.running == 0 {
		cpu, memory = api.FormatCPU(sum.used.CPU), api.FormatMiB(sum.used.Memory)
	}
	add("CPU", api.FormatCPU, cpuShare, n.Held.CPU, n.Resources.CPU, cpu, load.CPU, load.CPUTotal)
	add("Memory", api.FormatMiB, mibShare, n.Held.Memory, n.Resources.Memory, memory, load.Memory, load.MemoryTotal)
	add("Disk", api.FormatMiB, mibShare, n.Held.Disk, n.Resources.Disk, "", load.Disk, load.DiskTotal)
	s.printTable(f, t)
	if *load != (api.NodeLoad{}) {
		s.print(fmt.Sprintf("Load average: %.2f (1 min), %.2f (5 min); uptime: %s\n", load.Load1, load.Load5,
			duration(load.Uptime)))
	}
}

// printNodeInstances lists the instances on a node. Terminal instances are only shown with -verbose, except for failed
// instances that have not been replaced.
func printNodeInstances(s *session, f format, allocs []*api.Allocation, used usage) {
	shown, over := allocs, 0
	if !f.verbose {
		shown = slices.DeleteFunc(slices.Clone(allocs), func(a *api.Allocation) bool {
			return a.Phase.Terminal() && (a.Phase != api.PhaseFailed || a.Desired != api.DesiredRun ||
				a.ReplacedBy != "")
		})
		over = len(allocs) - len(shown)
	}
	s.section("Instances")
	if len(shown) == 0 {
		s.print("None\n")
	} else {
		t := newTable("Instance", "ID", "Version", "Desired", "Status", "Health", "CPU", "Memory", "Restarts", "Age",
			"Address")
		t.colorColumn(4, s.style.state)
		t.colorColumn(5, s.style.state)
		prioritizeInstanceColumns(t)
		for _, a := range shown {
			t.add(a.Name, f.id(a.ID), strconv.FormatUint(a.JobVersion, 10), a.Desired.String(), statusOf(a),
				healthOf(a), used.cpu(a), used.memory(a), strconv.Itoa(a.Restarts), f.ago(a.CreatedAt), addresses(a))
		}
		s.printTable(f, t)
	}
	if sum := used.sum(allocs).text(); sum != "" {
		s.print(sum + "\n")
	}
	for _, note := range used.notes() {
		s.print(note + "\n")
	}
	if over > 0 {
		s.print(s.style.paint(faint, countOf(over, "ended instance")+" not shown. Use -verbose to list all") + "\n")
	}
}

func printDrivers(s *session, n *api.NodeView) {
	s.section("Drivers")
	t := newTable("Driver", "Detected", "Healthy", "Reason")
	for _, name := range sortedKeys(n.Drivers) {
		d := n.Drivers[name]
		t.add(name, yesNo(d.Detected), yesNo(d.Healthy), d.Reason)
	}
	s.print(t.render(s.style, 0)) // don't truncate error messages
}

// defaultAttributes returns the attributes that are always shown.
func defaultAttributes() []string {
	return []string{"cpu.arch", "cpu.cores", "cpu.model", "driver.docker.version", "kernel.name", "kernel.version",
		"os.name", "os.version"}
}

// printAttributes prints the node's most important attributes, or all of them if -verbose is set.
func printAttributes(s *session, f format, n *api.NodeView) {
	shown := map[string]string{}
	for name, value := range n.Attributes {
		if f.verbose || slices.Contains(defaultAttributes(), name) {
			shown[name] = value
		}
	}
	printPairs(s, "Attributes", shown)
	if more := len(n.Attributes) - len(shown); more > 0 {
		s.print(s.style.paint(faint, countOf(more, "more attribute")+" not shown. Use -verbose to list all") + "\n")
	}
}

// printDevices lists the node's devices and how much of each is reserved.
func printDevices(s *session, f format, n *api.NodeView) {
	held := map[string]int{}
	for _, u := range n.DeviceUse {
		held[u.ID] = u.Held
	}
	t := newTable("Type", "Model", "ID", "Reserved", "Attributes")
	t.noTruncate, t.optional = []string{"ID"}, []string{"Attributes"}
	for _, g := range n.Devices {
		for _, id := range g.IDs {
			t.add(g.Type, g.Model, id, deviceShare(held[id]), pairs(g.Attributes))
		}
	}
	for _, u := range n.DeviceUse {
		if u.Gone {
			t.add(u.Type, u.Model, u.ID, deviceShare(u.Held), "no longer on the node")
		}
	}
	if len(t.rows) > 0 {
		s.section("Devices")
		s.printTable(f, t)
	}
}

// deviceShare formats the reserved share of a device, such as "0.5 of 1".
func deviceShare(held int) string { return api.FormatShare(held) + " of 1" }

// pairs formats m as key=value pairs, such as "memory_gib=40, vendor=nvidia".
func pairs(m map[string]string) string {
	var all []string
	for _, k := range sortedKeys(m) {
		all = append(all, k+"="+m[k])
	}
	return strings.Join(all, ", ")
}

func printPairs(s *session, title string, pairs map[string]string) {
	if len(pairs) == 0 {
		return
	}
	s.section(title)
	var b block
	for _, k := range sortedKeys(pairs) {
		b.add(printable(k), "%s", pairs[k])
	}
	s.print(b.render(style{}))
}
