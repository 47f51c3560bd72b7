package command

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"cube/api"
	"cube/api/brief"
)

func newClusterStatus(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "cluster status",
		synopsis: "Show cluster health",
		description: `
Shows the servers, nodes, jobs and reserved resources, and explains the worst problems. Also shows how many servers the
cluster can lose, and whether it can lose any one node and still run everything.

Cube simulates the loss of each node with the real scheduler, unless there is clearly enough free capacity. In a large
cluster that is nearly full, it only checks the fullest nodes, so the answer can be "unknown". To see what would
happen without a particular node, use 'cube sim node-down'.`,
		example: "$ cube cluster status",
		flags:   read.declare,
		run: readAndShow(&read, "reading cluster status",
			func(ctx context.Context, s *session, c api.Cluster, _ []string) (*api.ClusterStatus, error) {
				return query(ctx, s, &read, c.ClusterStatus)
			}, printCluster),
	}
}

func printCluster(s *session, f format, c *api.ClusterStatus) {
	var b block
	b.add("Cluster", "%s", c.Cluster)
	b.add("Leader", "%s", c.Leader)
	b.add("Servers", "%s", serversLine(c))
	b.add("Nodes", "%s", nodesLine(&c.Nodes))
	b.add("Jobs", "%s",
		counts([]labeledCount{{c.Jobs.Running, "running"}, {c.Jobs.Starting, "starting"}, {c.Jobs.Pending, "pending"},
			{c.Jobs.Degraded, "degraded"}, {c.Jobs.Unhealthy, "unhealthy"},
			{c.Jobs.Updating, "updating"}, {c.Jobs.UpdateStuck, "with a stuck update"},
			{c.Jobs.UpdateFailed, "with a failed update"},
			{c.Jobs.Failed, "failed"}, {c.Jobs.Complete, "complete"}, {c.Jobs.Waiting, "waiting"},
			{c.Jobs.Stopped, "stopped"}}))
	b.add("Instances", "%s",
		counts([]labeledCount{{c.Phases.Running, "running"}, {c.Phases.Unknown, "unknown"},
			{c.Phases.Preparing + c.Phases.Pending, "starting or restarting"},
			{c.Phases.Queued, "queued or not placed"}, {c.Phases.Failed, "failed"}}))
	for _, t := range c.Backups {
		b.add("Backup", "%s", backupLine(f, t))
	}
	s.print(b.render(s.style))
	if c.NodeLossCheck != nil {
		paint, summary := yellow, c.NodeLossCheck.Summary
		switch c.NodeLossCheck.Tolerated {
		case api.ToleratedYes:
			if c.Voters > 1 && c.Spare == 0 { // the check only covers capacity, but nodes are often servers too
				summary += ". But the cluster cannot lose a server"
			} else {
				paint = green
			}
		case api.ToleratedNo:
			paint = red
		}
		s.print("\nCan lose any one node: " + s.style.paint(paint, printable(summary)) + "\n")
	}
	s.print(refusedText(f, c.Refused))
	printReserved(s, f, c)
	printServers(s, f, c)
	printProblems(s, c.Problems, c.MoreProblems)
}

func printReserved(s *session, f format, c *api.ClusterStatus) {
	s.section("Resources")
	t := newTable("", "Capacity", "Reserved", "Total Used")
	t.blank = "-"
	var cpu, memory, disk string
	if used, of := c.Used, c.UsedOf; used != nil && of != nil {
		cpu = cpuShare(used.CPU, of.CPU)
		memory = mibShare(used.Memory, of.Memory)
		disk = mibShare(used.Disk, of.Disk)
	}
	held, total := c.Capacity.Held, c.Capacity.Total
	t.add("CPU", api.FormatCPU(total.CPU), reservedOf(api.FormatCPU, held.CPU, total.CPU), cpu)
	t.add("Memory", api.FormatMiB(total.Memory), reservedOf(api.FormatMiB, held.Memory, total.Memory), memory)
	t.add("Disk", api.FormatMiB(total.Disk), reservedOf(api.FormatMiB, held.Disk, total.Disk), disk)
	for _, d := range c.Devices {
		t.add(d.Type, api.FormatShare(d.Total), reservedOf(api.FormatShare, d.Held, d.Total), "")
	}
	s.printTable(f, t)
}

func printServers(s *session, f format, c *api.ClusterStatus) {
	s.section("Servers")
	t := newTable("Name", "Address", "Voter", "Leader", "Status", "Behind", "Version")
	t.colorColumn(4, s.style.state)
	t.noTruncate, t.optional = []string{"Address"}, []string{"Version"}
	t.blank = "-"
	for i := range c.Servers {
		server := &c.Servers[i]
		status, behind := "healthy", strconv.FormatUint(server.Behind, 10)
		if !server.Healthy {
			status = "unhealthy"
		}
		if server.Index == 0 {
			behind = ""
		}
		t.add(server.Name, server.Address, strconv.FormatBool(server.Voter), strconv.FormatBool(server.Leader), status,
			behind, server.Version)
	}
	s.printTable(f, t)
}

// serversLine formats the number of healthy voters and the cluster's failure tolerance.
func serversLine(c *api.ClusterStatus) string {
	line := fmt.Sprintf("%d of %s healthy, ", c.Healthy, countOf(c.Voters, "voter"))
	switch {
	case c.Voters == 1:
		line += "no fault tolerance"
	case c.Spare == 0 && c.Healthy > c.Voters/2:
		line += "cannot lose another"
	case c.Spare == 0:
		line += "no quorum: the cluster cannot accept changes"
	default:
		line += fmt.Sprintf("can lose %d", c.Spare)
	}
	if learners := len(c.Servers) - c.Voters; learners > 0 {
		line += fmt.Sprintf(" (%d not voting yet)", learners)
	}
	return line
}

func backupLine(f format, t api.BackupTarget) string {
	line := fmt.Sprintf("every %s to %s", brief.Duration(t.Every), t.To)
	switch {
	case t.Unknown:
		return line
	case t.LastVerified.IsZero():
		return line + ", none verified"
	}
	return line + ", last verified " + f.ago(t.LastVerified)
}

func nodesLine(n *api.NodeCounts) string {
	line := counts([]labeledCount{{n.Ready, "ready"}, {n.Ineligible, "ineligible"}, {n.Initializing, "initializing"},
		{n.Unhealthy, "unhealthy"}, {n.Down, "down"}})
	if n.Disconnected > 0 {
		line += fmt.Sprintf(" (%d disconnected)", n.Disconnected)
	}
	return line
}

type labeledCount struct {
	n     int
	label string
}

// counts formats the nonzero counts, such as "3 running, 1 pending".
func counts(all []labeledCount) string {
	var parts []string
	for _, c := range all {
		if c.n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", c.n, c.label))
		}
	}
	if len(parts) == 0 {
		return "none"
	}
	return strings.Join(parts, ", ")
}
