package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/api/wording"
)

// gossipSettleTime is how long an agent may take to join gossip after it starts.
const gossipSettleTime = time.Minute

// statusProblems returns a check that reports the problems of one type of object from the cluster status.
func statusProblems(object api.ProblemObject) func(*Facts, *findings) {
	return func(f *Facts, found *findings) {
		for _, p := range f.Status.Problems {
			if p.Object != object {
				continue
			}
			fix := cmp.Or(p.Hint, "For details, run 'cube cluster status'.")
			if object == api.ProblemNode { // Node names are untrusted, and these hints use them in shell commands.
				fix = strings.ReplaceAll(fix, " "+p.Name+"'", " "+shellWord(p.Name, "NODE")+"'")
			}
			detail := strings.TrimSpace(p.Impact + " " + p.Reason)
			var consequences []string
			for _, c := range p.Consequences {
				consequences = append(consequences, c.Name+" ("+c.Summary+")")
			}
			if len(consequences) > 0 {
				detail += " Consequences: " + brief.List(consequences, 5) + "."
			}
			found.add(issue{severity: p.Severity, summary: p.Summary, fix: fix}, p.Name, "%s", detail)
		}
	}
}

func checkResponses(f *Facts, found *findings) {
	silent := warning("Agent did not respond", "The machine could not be checked. It may be overloaded or frozen.",
		"On the machine, check the load with 'uptime' and the agent's log with 'journalctl -u cube'.")
	late := warning("Node was not checked", "The checks timed out because other nodes were slow to respond.",
		"Fix the agents that did not respond, and run 'cube operator doctor' again.")
	for _, m := range slices.Concat(f.Servers, f.Nodes) {
		switch {
		case m.OutOfTime:
			found.add(late, m.Name, "")
		case m.Error != "" && m.Server.Trouble == "": // otherwise, the cluster status already reports it
			found.add(silent, m.Name, "%s", m.Error)
		}
	}
}

func checkVersions(f *Facts, found *findings) {
	incompatible := failure("Server is running an incompatible build", "The other servers are rejecting it.",
		"Install the same Cube build as on the other servers, and run 'systemctl restart cube'.")
	self := f.self()
	if self == nil {
		return
	}
	mixed := warning("Agents are running different versions of Cube",
		fmt.Sprintf("Server %s is running %s. Versions should only differ during an upgrade.",
			plain(self.Name), plain(self.Version)),
		"Install the newest version on all machines. Run 'systemctl restart cube' on each in turn, servers first.")
	for _, s := range f.Servers {
		if s.Incompatible != "" {
			found.add(incompatible, s.Name, "%s", s.Incompatible)
		}
	}
	for _, m := range f.agents() {
		if m.Version != "" && m.Version != self.Version {
			found.add(mixed, m.Name, "%s", m.Version)
		}
	}
}

func checkGossip(f *Facts, found *findings) {
	blocked := warning("Agent is not reachable via gossip",
		"The agent is connected to the servers, but Cube needs gossip to detect agent failures reliably.",
		"Allow TCP and UDP port 5557 between all agents, in both directions.")
	if self := f.self(); self == nil || self.Facts.Uptime < gossipSettleTime {
		return
	}
	for _, m := range f.agents() {
		needsNoPorts := m.Node != nil && m.Node.BehindNAT()
		if m.Gossip == api.MemberAlive || needsNoPorts {
			continue
		}
		if m.Facts.Uptime >= gossipSettleTime {
			found.add(blocked, m.Name, "gossip status: %s", cmp.Or(m.Gossip, "unknown"))
		}
	}
}

func checkNodeNames(f *Facts, found *findings) {
	duplicate := warning("Nodes have the same name",
		"Commands can't refer to these nodes by name, and a constraint on the name matches all of them.",
		"Restart all but one of the agents with a different -name.")
	// Only responding nodes count, because a reinstalled machine shares its name with the node that it replaces.
	nodes, count := responding(f.Nodes), map[string]int{}
	for _, m := range nodes {
		count[m.Name]++
	}
	for _, m := range nodes {
		if count[m.Name] > 1 {
			found.add(duplicate, m.Name, "ID %.8s, address %s", m.ID, m.Node.Address)
		}
	}
}

// checkBackups only checks that backups are configured. The cluster status reports failed and overdue backups.
func checkBackups(f *Facts, found *findings) {
	if len(f.Status.Backups) == 0 {
		none := warning("No backups are configured",
			"If the servers' disks are lost, all jobs, secrets and certificates are lost with them.",
			`Add backup { to = "DIRECTORY" } to the cluster's settings, with 'cube settings apply'. Then save the output of 'cube operator recovery-key'.`)
		found.add(none, "", "")
	}
}

func boundInstanceWarning(fix string) issue {
	return warning("Some instances can't leave their node",
		"If the node fails, instances that keep data in its volumes stay down until it returns or you restore them.",
		"More nodes would not help. "+fix)
}

// checkDataLoss says how much of each slot's data would be lost with its node.
func checkDataLoss(f *Facts, found *findings) {
	for _, d := range f.Data {
		i := warning("Volume has no good backup", "If the node's disk fails, the data is lost.",
			"Give the cluster a store, and remove any backup = false from the volume. See 'cube docs volume-backups'.")
		_, current := api.RestorePoint(d.Backups)
		switch {
		case d.Job == "", d.Unused && api.LastGoodBackup(d.Backups) != nil:
			continue
		case api.BackupsAreOff(d.Backups):
			i = warning("Volume's backups are off", "If the node's disk fails, all writes since the last one are lost.",
				"Remove backup = false from the volume, and run the file again.")
		case f.FailsOver[d.Job] && api.LastGoodBackup(d.Backups) != nil:
			continue // Whatever keeps it from failing over is in the list of problems.
		case current:
			i = boundInstanceWarning("To have Cube restore them by itself, add failover {} to the job. See 'cube docs failover'.")
		case api.LastGoodBackup(d.Backups) != nil:
			i = boundInstanceWarning("To lose less, back up more often. To have Cube restore them by itself, see 'cube docs failover'.")
		case len(d.Backups) > 0:
			i.fix = "To see why, run 'cube volume status " + d.Volume + "'."
		}
		found.add(i, d.NodeName, "%s", wording.DataLoss(&d, f.Now))
	}
}

func checkNodeLoss(f *Facts, found *findings) {
	checkDataLoss(f, found)
	checkMajority(f, found)
	if f.Status.NodeLossCheck == nil {
		return
	}
	for _, n := range f.Status.NodeLossCheck.Critical {
		for _, cause := range n.Causes {
			checkLossCause(f, found, &n, cause)
		}
	}
}

// checkMajority leaves a single server to checkVoters.
func checkMajority(f *Facts, found *findings) {
	if f.Status.IfMachineDies == nil {
		return
	}
	needed := warning("The servers' majority can't survive a machine failure",
		"If the machine fails, nothing restarts or recovers until it is back or you rebuild the cluster.",
		"Bring back any server that is down, and run three or five. "+addServer)
	for _, m := range f.Status.IfMachineDies.Machines {
		if m.Servers == api.ServersMinority {
			found.add(needed, m.Name, "")
		}
	}
}

// checkLossCause says nothing about instances that wait for a lock or another task, because they ask for that.
func checkLossCause(f *Facts, found *findings, n *api.NodeLoss, c api.LossCause) {
	isJobDataOnNode := func(d api.VolumeData) bool { return d.NodeID == n.ID && d.Job != "" }
	switch {
	case c.NeedsNode():
		found.add(noCapacityWarning(n.ID, c.Lacks), n.Name, "instances that would not fit: %d, such as %s",
			c.Missing, c.Instance)
	case c.Lacks.Kind == api.FilterHostPath:
		found.add(boundInstanceWarning("Use a volume with backups, or mount the path with :ro."), n.Name,
			"%s writes to a host path", c.Instance)
	case c.Lacks.Kind == api.FilterVolumeData && !slices.ContainsFunc(f.Data, isJobDataOnNode): // See checkDataLoss.
		volume := "a volume"
		if c.Lacks.Name != "" {
			volume = "volume " + c.Lacks.Name
		}
		bound := boundInstanceWarning("Back up the volume (see 'cube docs volume-backups'), or have the program replicate its data.")
		found.add(bound, n.Name, "%s keeps its data in %s", c.Instance, volume)
	}
}

func noCapacityWarning(nodeID string, lacks api.Filter) issue {
	node := "a node"
	switch lacks.Kind {
	case api.FilterConstraint, api.FilterVolume, api.FilterDriver, api.FilterDevice, api.FilterDatacenter,
		api.FilterShared:
		node = "a node that meets the task's requirement (" + wording.Filter(lacks) + ")"
	}
	return warning("Not enough capacity to survive a node failure",
		"If the node fails, some of its instances can't run anywhere else.",
		fmt.Sprintf("Add %s with 'cube node invite'. To see what is missing, run 'cube sim node-down %s'.",
			node, shellWord(fmt.Sprintf("%.8s", nodeID), "NODE")))
}

func checkSingleEdge(f *Facts, found *findings) {
	var edges []string
	for _, m := range f.Nodes {
		if m.Node.Edge != nil && !m.Node.Edge.Local {
			edges = append(edges, m.Name)
		}
	}
	if f.Routed && len(edges) == 1 && len(f.Nodes) > 1 {
		single := warning("Only one edge node", "If the node fails, all routes become unreachable from outside.",
			"Run 'cube node edge' for a second node, and add its address to your DNS records or load balancer.")
		found.add(single, edges[0], "")
	}
}
