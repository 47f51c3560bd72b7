package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
)

func newNodeStatus(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var self bool
	return &cli.Command{
		Meta: m, Name: "node status", Args: "[node]", Max: 1, Predict: cli.PredictNodes,
		Synopsis: "List nodes or show a node's status",
		Description: `
Lists the nodes with their reserved and total CPU, memory and disk, and when they were last seen. Problems, such as an
unresponsive Docker engine, are listed below the table.

With a node's name, ID or ID prefix, shows that node: its resources and their usage, its instances, devices, volumes,
drivers, attributes, drain progress, and recent events.

With -verbose, also shows terminated instances and all attributes.`,
		Example: `
$ cube node status
$ cube node status 5e7e850c
$ cube node status -self`,
		Flags: func(f *flag.FlagSet) {
			read.Declare(f)
			f.BoolVar(&self, "self", false, "Show the status of the local node.")
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			if err := read.Check(); err != nil {
				return err
			}
			if self && len(args) > 0 {
				return errors.New("-self cannot be combined with a node argument")
			}
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			if self {
				id, err := selfNode(ctx, cluster)
				if err != nil {
					return cli.Failed(err, "looking up the local node")
				}
				args = []string{id}
			}
			if len(args) == 1 {
				return nodeDetail(ctx, s, cluster, &read, args[0])
			}
			awaitProblems := readProblemsAsync(ctx, s, cluster, &read, api.ProblemFilter{Nodes: true})
			nodes, err := cli.Query(ctx, s, &read, cluster.ListNodes)
			if err != nil {
				return cli.Failed(err, "listing nodes")
			}
			if done, err := read.Emit(s, nodes); done {
				return err
			}
			refused := show.ReadRefusedClients(ctx, s, cluster, api.Query{Stale: read.Stale})
			waiting := show.WaitingText(show.ReadWaitingMachines(ctx, s, cluster, api.Query{Stale: read.Stale}))
			triedToJoin := len(refused) > 0 || waiting != ""
			if len(nodes) == 0 && triedToJoin {
				s.Print("No nodes\n")
			} else {
				printNodes(s, read.Format(s), nodes)
			}
			s.Print(waiting + show.RefusedText(read.Format(s), refused))
			problems := awaitProblems()
			show.Problems(s, problems.Problems, problems.More)
			return nil
		},
	}
}

func printNodes(s *cli.Session, f cli.Format, nodes []*api.NodeView) {
	if len(nodes) == 0 {
		s.Print("No nodes. To add one, run this on another machine: cube agent -client -join <server>\n")
		return
	}
	t := cli.NewTable("ID", "Name", "DC", "Status", "Eligibility", "CPU", "Memory", "Disk Used", "Running", "Version",
		"Last Contact")
	t.ColorColumn(3, s.Style.State)
	t.ColorColumn(4, s.Style.State)
	t.Optional = []string{"Version", "DC", "Disk Used"}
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
		t.Add(f.ID(n.ID), n.Name, n.Datacenter, nodeStatusOf(n), eligibility(n),
			cli.CPUShare(n.Held.CPU, n.Resources.CPU),
			cli.MiBShare(n.Held.Memory, n.Resources.Memory), diskUsed(n), runningOn(n),
			n.Version, f.Ago(n.LastContact))
		name := n.Name
		if named[n.Name] > 1 {
			name += " (" + f.ID(n.ID) + ")"
		}
		switch {
		case n.Status == api.NodeDown && named[n.Name] > 1:
			notes = append(notes, cli.Printable(name+": another node has the same name"))
		case n.Drain != nil:
			notes = append(notes, cli.Printable(name+": "+show.DrainText(n.Drain, f.Now)))
		case n.Ineligible && (n.EligibilityBy != "" || n.EligibilityReason != ""):
			notes = append(notes, cli.Printable(name+": "+eligibilityText(f, n)))
		}
	}
	s.PrintTable(f, t)
	if len(nodes) > 1 {
		s.Print("\n" + nodesSummary(nodes) + "\n")
	}
	if len(edges) > 0 {
		s.Print("\nEdge nodes: " + cli.Printable(strings.Join(edges, ", ")) + "\n")
	}
	if len(notes) > 0 {
		s.Print("\n")
	}
	for _, note := range notes {
		s.Print(note + "\n")
	}
}

// diskUsed shows what is used instead of what is reserved, because hardly any task reserves disk space.
func diskUsed(n *api.NodeView) string {
	if n.Load == nil || n.Load.DiskTotal == 0 || n.Status == api.NodeDown {
		return show.UnknownValue
	}
	return cli.MiBShare(n.Load.Disk, n.Load.DiskTotal)
}

// runningOn formats the node's running and total instance counts, such as "3/4".
func runningOn(n *api.NodeView) string {
	if n.State == api.NodeStateUnknown || n.Status == api.NodeDown { // Its containers may well be running.
		return fmt.Sprintf("?/%d", n.Allocations)
	}
	return fmt.Sprintf("%d/%d", n.Running, n.Allocations)
}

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
		case n.State == api.NodeStateUnknown:
			c.Unknown++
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
	return fmt.Sprintf("%s: %s; reserved: CPU %s, memory %s", cli.CountOf(len(nodes), "node"), nodesLine(&c),
		cli.CPUShare(held.CPU, total.CPU), cli.MiBShare(held.Memory, total.Memory))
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
func eligibilityText(f cli.Format, n *api.NodeView) string {
	text := eligibility(n)
	if n.EligibilityAt.IsZero() {
		return text
	}
	text += " since " + f.Ago(n.EligibilityAt)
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
	if n.State == api.NodeStateUnknown {
		return string(n.State)
	}
	if n.Unhealthy() {
		return string(api.NodeStateUnhealthy)
	}
	return string(n.Status)
}
