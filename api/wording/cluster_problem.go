package wording

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/api/reason"
	"cube/internal/model"
)

func nodeProblem(kind string, n *api.Node, summary, reason, hint string) api.Problem {
	return rated(api.Problem{Kind: kind, Object: api.ProblemNode, Name: n.Name, NodeID: n.ID, Summary: summary,
		Reason: reason, Hint: hint})
}

// machineProblem describes a node's state. Rebooting, unhealthy, disconnected and down share an ID, so they count as
// one problem.
func machineProblem(kind string, n *api.Node, summary, reason, hint string) api.Problem {
	p := nodeProblem(kind, n, summary, reason, hint)
	p.ID = "machine/" + n.ID
	return p
}

// NodeDownProblem describes a node that is down. node is what selects it in a command.
func NodeDownProblem(n *api.Node, node string) api.Problem {
	p := machineProblem(api.KindNodeDown, n, "Node is down",
		"The servers can't reach the node: "+cmp.Or(Reason(n.StatusReason), "connection lost")+".",
		"Check the machine and its Cube agent. "+LostMachineAdvice(node)+".")
	if n.Drain != nil && !n.Drain.Active() {
		p.Severity = api.SeverityWarning // The node was drained first, so this is probably maintenance.
	}
	return p
}

// Hints for a machine that is away.
const (
	AwaitReboot = "Wait for the machine to come back from its reboot."
	LeaveDNS    = "While the machine is down, take its address out of the DNS records that you keep by hand."
)

// faultEffect describes the effect of a driver fault that is not an outage; see api.DriverFault.Outage.
const faultEffect = "The node gets no new containers. Running instances stay. One that fails moves to another node, unless it has data here."

// NodeDiskProblems describes the disks of a node that are running out of room.
func NodeDiskProblems(n *api.Node) (problems []api.Problem) {
	for _, d := range n.LowDisks {
		p := LowDiskProblem(api.ProblemNode, n.ID, n.Name, d)
		p.NodeID = n.ID
		if d.Level == api.DiskFull && n.Unhealthy() {
			p.Reason += " " + faultEffect
		}
		problems = append(problems, p)
	}
	return problems
}

// unhealthyNodeProblem describes a driver's fault other than a full disk, or a node whose drivers all fail.
func unhealthyNodeProblem(n *api.Node) (_ api.Problem, ok bool) {
	p := machineProblem(api.KindNodeUnhealthy, n, "Node is unhealthy", "", faultEffect)
	hasFault, why := false, ""
	for _, name := range slices.Sorted(maps.Keys(n.Drivers)) {
		d := n.Drivers[name]
		hasFault = hasFault || d.Fault != ""
		why = max(why, d.Reason) // Any reason will do.
		if d.Fault != "" && d.Fault != api.FaultFull {
			p.Reason = d.Reason + "."
		}
	}
	if !hasFault {
		// An agent reports no fault if its engine has been down since it started. But the node can't run anything.
		p.Severity = api.SeverityWarning // The engine may still be starting.
		p.Reason = cmp.Or(n.Drivers[api.DefaultDriver].Reason, why) + "."
		p.Hint = "If the node isn't meant to run tasks, run 'cube node eligibility -disable " + n.Name + "'."
		return p, why != "" && !hasWorkingDriver(n) && !n.Ineligible
	}
	if n.EngineLost() {
		p.Hint = "The node gets no new containers. Instances that don't answer are replaced as if it were down."
	} else if n.EngineDown() {
		p.Hint = "Instances that don't answer will be replaced soon, unless most nodes have this problem."
	}
	if n.EngineDown() {
		p.Hint = "Check the machine's disk, and restart Docker there. " + p.Hint + " Those with a volume wait for the node."
	}
	return p, p.Reason != ""
}

func hasWorkingDriver(n *api.Node) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(n.Drivers)), func(d api.DriverInfo) bool { return d.Healthy })
}

// rebootProblem describes a node that was drained for a reboot, and has either not gone down yet, or just come back.
func rebootProblem(n *api.Node) api.Problem {
	if !n.AwaitsReboot() {
		return machineProblem(api.KindReboot, n, "Node has just rebooted", "Its instances are starting.", "")
	}
	return machineProblem(api.KindReboot, n, "Node is waiting for a reboot",
		"It takes no instances until its machine has rebooted.",
		fmt.Sprintf("Reboot the machine, or run 'cube node %s %s'.", undoDrain(n), n.Name))
}

func undoDrain(n *api.Node) string {
	if n.Drain.Active() {
		return "drain -cancel"
	}
	return "eligibility -enable"
}

// CrowdedProblem describes a task whose instances all run on one node, although the other node has room for one.
func CrowdedProblem(job, task string, instances int, node, other string) api.Problem {
	return rated(api.Problem{Kind: api.KindCrowded, Job: job, Task: task,
		Object: api.ProblemJob, Name: job,
		Summary: "All instances share a node",
		Reason: fmt.Sprintf("If %s fails, task %s loses all of its %d instances. There is room on %s.", node, task,
			instances, other),
		Hint: fmt.Sprintf("To move one, run 'cube task restart -instance %d %s/%s'.", instances-1, job, task)})
}

// StuckDrainProblem describes a drain that is waiting for an instance that cannot move.
func StuckDrainProblem(n *api.Node, stuck *api.DrainingInstance) api.Problem {
	return nodeProblem(api.KindDrainStuck, n, "Drain is stuck", "An instance can't move: "+stuck.Waits+".",
		fmt.Sprintf("If the instance can't move by %s, it will be stopped. To cancel the drain, run 'cube node drain -cancel %s'.", n.Drain.Deadline.UTC().Format("2006-01-02 15:04 MST"), n.Name))
}

// StoredDataProblem returns the problem of a namespace that is near or above its limit of stored data.
func StoredDataProblem(n *api.Namespace) api.Problem {
	limit := n.Quota.StoredLimit(api.RootNamespace(n.Name))
	suggestedMiB := 2 * (n.StoredBytes>>20 + 1) // twice the current use
	p := rated(api.Problem{Kind: "stored-data",
		Object: api.ProblemNamespace, Name: n.Name,
		Summary: "Stored data is near its limit",
		Reason:  fmt.Sprintf("It stores %s of %s on the servers. At the limit, new job versions are refused. At 125%%, periodic runs are skipped.", api.FormatBytes(n.StoredBytes), api.FormatBytes(limit)),
		Hint: fmt.Sprintf("Purge old jobs, delete unused secrets, or run 'cube namespace set %s -stored %dMiB'.",
			n.Name, suggestedMiB)})
	if n.StoredBytes >= limit {
		p.Severity = api.SeverityError
		p.Summary = "Stored data has reached its limit"
	}
	return p
}

// ServerDownProblem describes a server that is not healthy, in a cluster that has a leader.
func ServerDownProblem(c *api.ClusterStatus, s *api.ServerStatus) api.Problem {
	p := rated(api.Problem{ID: "server/" + s.ID, Kind: api.KindServerDown, Object: api.ProblemServer, Name: s.Name,
		Summary: "Server is unhealthy",
		Reason:  "The server's health check failed: " + cmp.Or(s.Trouble, "no known leader") + ".",
		Hint:    "Check the machine and its Cube agent. " + LostMachineAdvice(s.Name) + "."})
	if s.Voter && c.Spare == 0 {
		p.Reason += " If another server fails, the cluster will stop accepting changes."
		if c.Leases > 0 {
			p.Reason += " " + FreezeRisk
		}
	}
	return p
}

// RemovedMachineProblem describes a machine that was removed, and keeps trying to connect.
func RemovedMachineProblem(name, address string) api.Problem {
	return rated(api.Problem{Kind: "removed-machine", Object: api.ProblemNode, Name: name,
		Summary: "A removed machine is running",
		Reason:  "It connects from " + address + ", and is turned away. Its disk may have data that the cluster lacks.",
		Hint:    "To let it rejoin with its volumes, run 'cube install' with all machines. Otherwise, switch it off."})
}

func hasFullDisk(s api.ServerStatus) bool { return s.LowDisk.Level == api.DiskFull }

// NoLeaderProblem describes a cluster without a leader. It also stands for the servers that are unreachable.
func NoLeaderProblem(c *api.ClusterStatus) api.Problem {
	var missing []string
	for _, s := range c.Servers {
		if s.Trouble != "" {
			missing = append(missing, s.Name)
		}
	}
	p := rated(api.Problem{Kind: api.KindNoLeader,
		Object: api.ProblemServer, Summary: "The cluster has no leader",
		Reason: "The servers are electing a leader.",
		Hint:   "Cube can't tell what runs, and can't change or replace anything."})
	if c.Healthy > c.Voters/2 {
		p.Summary = "This server doesn't hear from the leader"
		p.Reason = "The other servers have a leader, but it doesn't get through to this one."
		p.Hint = "If this lasts, check this machine's address and firewall. Meanwhile, run your commands on another server."
	} else if len(missing) > 0 {
		p.Reason = fmt.Sprintf("Electing a leader requires %d of %s. Not responding: %s.", c.Voters/2+1,
			count(c.Voters, "server"), strings.Join(missing, ", "))
		p.Impact = "Everything on " + brief.List(missing, 5) + " may be down."
		if c.Leases > 0 {
			p.Impact += " The jobs with failover are frozen."
		}
		p.Hint += " Start the missing servers. If they are lost, see 'cube node recover -h'."
	} else if i := slices.IndexFunc(c.Servers, hasFullDisk); i >= 0 {
		p.Reason = "A server needs room to lead, and on " + c.Servers[i].Name + ", " + LowDisk(c.Servers[i].LowDisk) + "."
		p.Hint += " Free up space, and the server goes on by itself."
	}
	return p
}

// NoEdgeProblem describes a route or exposed port that no edge node serves.
func NoEdgeProblem(route, job string, edges []api.EdgeView) api.Problem {
	p := rated(api.Problem{Kind: api.KindNoEdge,
		Object: api.ProblemRoute, Name: route,
		Summary: "Not reachable from outside",
		Reason:  "Traffic for job " + job + " requires an edge node, but the cluster has none.",
		Hint:    "Run 'cube node edge NODE' for a node that your users can reach."})
	if at := slices.IndexFunc(edges, func(e api.EdgeView) bool { return e.Status == api.EdgeDraining }); at >= 0 {
		p.Severity = api.SeverityError
		p.NodeID = edges[at].NodeID
		p.Summary = "No edge node is ready"
		p.Reason = "Traffic for job " + job + " depends on " + edges[at].Name + ", which is draining. It answers until it shuts down, but load balancers no longer use it."
	} else if len(edges) > 0 {
		p.Severity = api.SeverityError
		p.Reason = "Traffic for job " + job + " requires an edge node, but all edge nodes are down or disconnected."
		p.Hint = "For details, run 'cube node status " + edges[0].Name + "'."
		p.NodeID = edges[0].NodeID
	}
	return p
}

// CertificateProblem describes a problem with a route's certificate. ok is false if the certificate needs no attention.
func CertificateProblem(route string, c *api.CertificateStatus, now time.Time) (_ api.Problem, ok bool) {
	switch reason.Plain(c.Code) {
	case "", reason.Ordering, reason.ACMEDev, reason.ACMEDisabled, reason.HostNotPublic:
		return api.Problem{}, false
	}
	p := rated(api.Problem{Kind: api.KindCertificate,
		Object: api.ProblemRoute, Name: route, Summary: "No certificate",
		Reason: "HTTPS doesn't work: " + c.Message + ".", Hint: "For details, run 'cube route'."})
	switch {
	case c.NotAfter.After(now):
		p.Severity = api.SeverityWarning
		p.Summary = "Certificate needs attention"
		p.Reason = "HTTPS works until " + c.NotAfter.UTC().Format(time.DateOnly) + ": " + c.Message + "."
	case !c.NotAfter.IsZero():
		p.Summary = "Certificate has expired"
	}
	return p, true
}

// RefusedUploadProblem describes an image store that had no room.
func RefusedUploadProblem(u model.RefusedUpload) api.Problem {
	return rated(api.Problem{Kind: "upload-refused",
		Object: api.ProblemNamespace, Name: u.Namespace,
		Summary: "The image store refuses uploads",
		Reason: "The image store had no room for " + u.Name + " in namespace " + u.Namespace +
			", so it can't be deployed.",
		Hint: "Look for unused images with 'cube image list', and upload it again. If there is still no room, the error says what to do."})
}

// HoldProblem describes a cluster that nobody has resumed since it was restored.
func HoldProblem() api.Problem {
	return rated(api.Problem{Kind: "hold",
		Object: api.ProblemServer, Summary: "The cluster is on hold",
		Reason: "Its state was restored and may be out of date, so no job with data is placed or stopped, and it makes no backups.",
		Hint:   "To see the differences and end the hold, run 'cube operator resume'."})
}
