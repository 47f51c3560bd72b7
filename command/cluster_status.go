package command

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"cube/api"
	"cube/api/brief"
	"cube/command/cli"
	"cube/command/show"
)

func newClusterStatus(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "cluster status",
		Synopsis: "Show cluster health",
		Description: `
Shows the servers, nodes, jobs and reserved resources, and explains the worst problems.

For each machine, it also says what would happen if it died: which sites would stop, whether that would need a command,
how much data would be lost, and when a restore was last rehearsed. A large cluster gets its worst machines and a
summary. To see where the instances of one node would go, use 'cube sim node-down'.`,
		Example: "$ cube cluster status",
		Flags:   read.Declare,
		Run: cli.ReadAndShow(&read, "reading cluster status",
			func(ctx context.Context, s *cli.Session, c api.Cluster, _ []string) (*api.ClusterStatus, error) {
				return cli.Query(ctx, s, &read, c.ClusterStatus)
			}, printCluster),
	}
}

func printCluster(s *cli.Session, f cli.Format, c *api.ClusterStatus) {
	var b cli.Block
	b.Add("Cluster", "%s", c.Cluster)
	b.Add("Leader", "%s", c.Leader)
	b.Add("Servers", "%s", serversLine(c))
	b.Add("Nodes", "%s", nodesLine(&c.Nodes))
	b.Add("Jobs", "%s", countsText([]labeledCount{
		{c.Jobs.Running, "running"},
		{c.Jobs.Unknown, "unknown"},
		{c.Jobs.Starting, "starting"},
		{c.Jobs.Pending, "pending"},
		{c.Jobs.Degraded, "degraded"},
		{c.Jobs.Unhealthy, "unhealthy"},
		{c.Jobs.Updating, "updating"},
		{c.Jobs.UpdateStuck, "with a stuck update"},
		{c.Jobs.UpdateFailed, "with a failed update"},
		{c.Jobs.Failed, "failed"},
		{c.Jobs.Complete, "complete"},
		{c.Jobs.Waiting, "waiting"},
		{c.Jobs.Stopped, "stopped"},
	}))
	b.Add("Instances", "%s", countsText([]labeledCount{
		{c.Phases.Running, "running"},
		{c.Phases.Unknown, "unknown"},
		{c.Phases.Preparing + c.Phases.Pending, "starting or restarting"},
		{c.Phases.Queued, "queued or not placed"},
		{c.Phases.Failed, "failed"},
	}))
	for _, t := range c.Backups {
		b.Add("Backup", "%s", backupLine(f, t))
	}
	s.Print(b.Render(s.Style))
	s.Print(show.RefusedText(f, c.Refused))
	show.LossForecast(s, c.IfMachineDies)
	printReserved(s, f, c)
	printServers(s, f, c)
	show.Problems(s, c.Problems, c.MoreProblems)
}

func printReserved(s *cli.Session, f cli.Format, c *api.ClusterStatus) {
	s.Section("Resources")
	t := cli.NewTable("", "Capacity", "Reserved", "Total Used")
	t.Blank = "-"
	var cpu, memory, disk string
	if used, of := c.Used, c.UsedOf; used != nil && of != nil {
		cpu = cli.CPUShare(used.CPU, of.CPU)
		memory = cli.MiBShare(used.Memory, of.Memory)
		disk = cli.MiBShare(used.Disk, of.Disk)
	}
	held, total := c.Capacity.Held, c.Capacity.Total
	t.Add("CPU", api.FormatCPU(total.CPU), cli.ReservedOf(api.FormatCPU, held.CPU, total.CPU), cpu)
	t.Add("Memory", api.FormatMiB(total.Memory), cli.ReservedOf(api.FormatMiB, held.Memory, total.Memory), memory)
	t.Add("Disk", api.FormatMiB(total.Disk), cli.ReservedOf(api.FormatMiB, held.Disk, total.Disk), disk)
	for _, d := range c.Devices {
		t.Add(d.Type, api.FormatShare(d.Total), cli.ReservedOf(api.FormatShare, d.Held, d.Total), "")
	}
	s.PrintTable(f, t)
}

func printServers(s *cli.Session, f cli.Format, c *api.ClusterStatus) {
	s.Section("Servers")
	t := cli.NewTable("Name", "Address", "Voter", "Leader", "Status", "Behind", "Version")
	t.ColorColumn(4, s.Style.State)
	t.NoTruncate = []string{"Address"}
	t.Optional = []string{"Version"}
	t.Blank = "-"
	for i := range c.Servers {
		server := &c.Servers[i]
		status, behind := "healthy", strconv.FormatUint(server.Behind, 10)
		if !server.Healthy {
			status = "unhealthy"
		}
		if server.Index == 0 {
			behind = ""
		}
		t.Add(server.Name, server.Address, strconv.FormatBool(server.Voter), strconv.FormatBool(server.Leader), status,
			behind, server.Version)
	}
	s.PrintTable(f, t)
}

// serversLine formats the number of healthy voters and the cluster's failure tolerance.
func serversLine(c *api.ClusterStatus) string {
	line := fmt.Sprintf("%d of %s healthy, ", c.Healthy, cli.CountOf(c.Voters, "voter"))
	switch {
	case c.Voters == 1:
		line += "no fault tolerance"
	case c.Spare == 0 && c.Healthy > c.Voters/2:
		line += "cannot lose another"
		if c.Leases > 0 {
			line += ": that would freeze the jobs with failover"
		}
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

func backupLine(f cli.Format, t api.BackupTarget) string {
	line := fmt.Sprintf("every %s to %s", brief.Duration(t.Every), t.To)
	switch {
	case t.Unknown:
		return line
	case t.LastVerified.IsZero():
		return line + ", none verified"
	}
	return line + ", last verified " + f.Ago(t.LastVerified)
}

func nodesLine(n *api.NodeCounts) string {
	line := countsText([]labeledCount{
		{n.Ready, "ready"},
		{n.Unknown, "unknown"},
		{n.Ineligible, "ineligible"},
		{n.Initializing, "initializing"},
		{n.Unhealthy, "unhealthy"},
		{n.Down, "down"},
	})
	if n.Disconnected > 0 {
		line += fmt.Sprintf(" (%d disconnected)", n.Disconnected)
	}
	return line
}

type labeledCount struct {
	n     int
	label string
}

// countsText formats the nonzero counts, such as "3 running, 1 pending".
func countsText(all []labeledCount) string {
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
