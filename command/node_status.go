package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"

	"cube/api"
	"cube/api/wording"
)

func newNodeStatus(m *Meta) *command {
	var read readFlags
	var self bool
	return &command{
		meta: m, name: "node status", args: "[node]", max: 1, predict: predictNodes,
		synopsis: "List nodes or show a node's status",
		description: `
Lists the nodes with their reserved and total CPU, memory and disk, and when they were last seen. Problems, such as an
unresponsive Docker engine, are listed below the table.

With a node's name, ID or ID prefix, shows that node: its resources and their usage, its instances, devices, volumes,
drivers, attributes, drain progress, and recent events.

With -verbose, also shows terminated instances and all attributes.`,
		example: `
$ cube node status
$ cube node status 5e7e850c
$ cube node status -self`,
		flags: func(f *flag.FlagSet) {
			read.declare(f)
			f.BoolVar(&self, "self", false, "Show the status of the local node.")
		},
		run: func(ctx context.Context, s *session, args []string) error {
			if err := read.check(); err != nil {
				return err
			}
			if self && len(args) > 0 {
				return errors.New("-self cannot be combined with a node argument")
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			if self {
				id, err := selfNode(ctx, cluster)
				if err != nil {
					return failed(err, "looking up the local node")
				}
				args = []string{id}
			}
			if len(args) == 1 {
				return nodeDetail(ctx, s, cluster, &read, args[0])
			}
			nodes, err := query(ctx, s, &read, cluster.ListNodes)
			if err != nil {
				return failed(err, "listing nodes")
			}
			if done, err := read.emit(s, nodes); done {
				return err
			}
			refused := readRefusedClients(ctx, s, cluster, api.Query{Stale: read.stale})
			waiting := waitingText(readWaitingMachines(ctx, s, cluster, api.Query{Stale: read.stale}))
			if len(nodes) == 0 && (len(refused) > 0 || waiting != "") {
				s.print("No nodes\n")
			} else {
				printNodes(s, read.format(s), nodes)
			}
			s.print(waiting + refusedText(read.format(s), refused))
			return nil
		},
	}
}

func printNodes(s *session, f format, nodes []*api.NodeView) {
	if len(nodes) == 0 {
		s.print("No nodes. To add one, run this on another machine: cube agent -client -join <server>\n")
		return
	}
	t := newTable("ID", "Name", "DC", "Status", "Eligibility", "CPU", "Memory", "Disk Used", "Running", "Version",
		"Last Contact")
	t.colorColumn(3, s.style.state)
	t.colorColumn(4, s.style.state)
	t.optional = []string{"Version", "DC", "Disk Used"}
	var notes, edges []string
	named := map[string]int{}
	for _, n := range nodes {
		named[n.Name]++
		if n.Edge != nil && n.Edge.Local {
			edges = append(edges, n.Name+" (only for its own machine)")
		} else if n.Edge != nil {
			edges = append(edges, n.Name)
		}
	}
	for _, n := range nodes {
		t.add(f.id(n.ID), n.Name, n.Datacenter, nodeStatusOf(n), eligibility(n),
			cpuShare(n.Held.CPU, n.Resources.CPU),
			mibShare(n.Held.Memory, n.Resources.Memory), diskUsed(n), runningOn(n),
			n.Version, f.ago(n.LastContact))
		name := n.Name
		if named[n.Name] > 1 {
			name += " (" + f.id(n.ID) + ")"
		}
		switch {
		case n.Status == api.NodeDown && named[n.Name] > 1:
			notes = append(notes, printable(name+": another node has the same name. To remove this node, run 'cube node remove "+f.id(n.ID)+"'"))
		case n.Drain != nil:
			notes = append(notes, printable(name+": "+drainText(n.Drain, f.now)))
		case n.Ineligible && n.EligibilityBy+n.EligibilityReason != "":
			notes = append(notes, printable(name+": "+eligibilityText(f, n)))
		}
		for _, problem := range wording.NodeProblems(&n.Node, !n.Connected) {
			notes = append(notes, printable(name+": "+problem))
		}
	}
	s.printTable(f, t)
	if len(nodes) > 1 {
		s.print("\n" + nodesSummary(nodes) + "\n")
	}
	if len(edges) > 0 {
		s.print("\nEdge nodes: " + printable(strings.Join(edges, ", ")) + "\n")
	}
	if len(notes) > 0 {
		s.print("\n")
	}
	for _, note := range notes {
		s.print(note + "\n")
	}
}

// diskUsed shows what is used instead of what is reserved, because hardly any task reserves disk space.
func diskUsed(n *api.NodeView) string {
	if n.Load == nil || n.Load.DiskTotal == 0 || n.Status == api.NodeDown {
		return unknownValue
	}
	return mibShare(n.Load.Disk, n.Load.DiskTotal)
}

// runningOn formats the node's running and total instance counts, such as "3/4".
func runningOn(n *api.NodeView) string { return fmt.Sprintf("%d/%d", n.Running, n.Allocations) }

// nodesSummary returns a summary line such as "5 nodes: 4 ready, 1 down; reserved: CPU 3/10, memory 12/40 GiB". Down
// nodes are excluded from the resource totals.
func nodesSummary(nodes []*api.NodeView) string {
	var c api.NodeCounts
	var held, total api.Resources
	for _, n := range nodes {
		switch {
		case n.Status == api.NodeDown:
			c.Down++
			continue
		case n.Unhealthy():
			c.Unhealthy++
		case n.Status == api.NodeInitializing:
			c.Initializing++
		case n.Ready():
			c.Ready++
		default:
			c.Ineligible++
		}
		held, total = held.Add(n.Held), total.Add(n.Resources)
	}
	return fmt.Sprintf("%s: %s; reserved: CPU %s, memory %s", countOf(len(nodes), "node"), nodesLine(&c),
		cpuShare(held.CPU, total.CPU), mibShare(held.Memory, total.Memory))
}

// selfNode returns the ID of the agent's own node.
func selfNode(ctx context.Context, cluster api.Cluster) (string, error) {
	health, err := cluster.Health(ctx)
	switch {
	case err != nil:
		return "", err
	case health.Node == "":
		return "", errors.New("this agent is not running in client mode. To list the nodes, run 'cube node status'")
	}
	return health.Node, nil
}

// eligibility returns the node's scheduling eligibility for display.
func eligibility(n *api.NodeView) string {
	switch {
	case n.Drain.Active():
		return "draining"
	case n.Drain != nil:
		return "drained"
	case n.Ineligible:
		return "ineligible"
	}
	return "eligible"
}

// eligibilityText is like eligibility, but also says when it was last changed, by whom and why.
func eligibilityText(f format, n *api.NodeView) string {
	text := eligibility(n)
	if n.EligibilityAt.IsZero() {
		return text
	}
	text += " since " + f.ago(n.EligibilityAt)
	if n.Drain != nil {
		return text // The drain summary already shows the user and reason.
	}
	if n.EligibilityBy != "" {
		text += " by " + n.EligibilityBy
	}
	if n.EligibilityReason != "" {
		text += ": " + n.EligibilityReason
	}
	return text
}

// nodeStatusOf formats a node's status. Its eligibility is shown separately.
func nodeStatusOf(n *api.NodeView) string {
	if n.Unhealthy() {
		return string(api.NodeStateUnhealthy)
	}
	return string(n.Status)
}
