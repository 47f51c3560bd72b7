package wait

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"cube/api"
	"cube/api/wording"
	"cube/command/cli"
	"cube/command/show"
)

// troubleshoot follows the outcome of a failed run with its causes: driver problems, and the last output of failing
// instances. It ends with one next step.
func (m *runMonitor) troubleshoot(ctx context.Context) {
	var failing []*api.Allocation
	var unstarted []*api.Allocation // These are failing too, but have no output.
	noNodes, retrying := false, false
	for _, job := range cli.SortedKeys(m.jobs) {
		c := m.jobs[job]
		noNodes = noNodes || c.readiness().NoNodes
		retrying = retrying || c.readiness().Retrying
		if c.status != nil && !c.overtaken() {
			instances := api.OnePerSlot(show.CurrentInstances(c.status), c.version)
			failing = append(failing, show.FailingInstances(instances, m.Now())...)
			for _, a := range instances {
				if a.Failing(m.Now()) && !slices.Contains(failing, a) {
					unstarted = append(unstarted, a)
				}
			}
			failing = append(failing, c.abandoned()...)
			failing = append(failing, show.FailedReleases(c.status, c.version)...)
			m.Print(indented(m.refusalLines(ctx, job)))
		}
	}
	if noNodes {
		m.explainNoNodes(ctx)
		m.Print(keepsTrying)
		return
	}
	m.Print(indented(m.driverProblems(ctx)))
	m.Print(indented(m.usernsRemapLines(ctx, slices.Concat(failing, unstarted))))
	if retrying {
		m.Print(keepsTrying)
	}
	shown := show.Tails(ctx, m.Session, m.cluster, failing)
	m.printCrashes(ctx, shown)
	if step := m.nextStep(ctx, failing); step != "" {
		m.Print("\n" + step + "\n")
	}
}

const keepsTrying = "    Cube will keep trying to start the missing instances\n"

// nextStep returns what to do about a failed run. failing are the instances that have output.
func (m *runMonitor) nextStep(ctx context.Context, failing []*api.Allocation) string {
	const runAgain = "The release step is still to be done. Once the cause is fixed, run the task file again"
	find := func(match func(*runCondition) bool) *runCondition {
		for _, job := range cli.SortedKeys(m.jobs) {
			if c := m.jobs[job]; c.status != nil && match(c) {
				return c
			}
		}
		return nil
	}
	// If even one job was overtaken, running the file again or reverting would undo the newer run.
	if c := find((*runCondition).overtaken); c != nil {
		return "To see who changed what: cube task history " + c.hintName
	}
	if c := find(func(c *runCondition) bool { return c.readiness().Needs == api.DeploymentResume }); c != nil {
		return "To resume the deployment, run: cube deployment resume " + c.hintName
	}
	if c := find(func(c *runCondition) bool { return len(show.FailedReleases(c.status, c.version)) > 0 }); c != nil {
		if c.rolledBack() {
			return "Fix the cause and run again"
		}
		return runAgain // The tasks that wait for it still have their old version.
	}
	if commands := m.revertCommands(ctx); len(commands) > 0 {
		return "To roll back: " + strings.Join(commands, " && ")
	}
	if find(func(c *runCondition) bool { return len(c.status.Job.Unreleased) > 0 && !c.deploying() }) != nil {
		return runAgain
	}
	if c := find(func(c *runCondition) bool { return c.status.Summary.Status == api.JobFailed }); c != nil {
		return RerunHint(c.hintName)
	}
	if len(failing) > 0 {
		return "Fix the cause and run again. To see all output: " + show.LogsCommand(failing[0].ID, failing[0].Part)
	}
	if c := cmp.Or(find(func(c *runCondition) bool { return c.rolledBack() && !c.status.Job.Launches() }),
		find((*runCondition).rolledBack)); c != nil {
		command := "cube logs " + c.hintName
		if u := c.status.Summary.FailedUpdate; u != nil && u.Output != nil {
			command = show.LogsCommand(u.Output.Allocation, u.Output.Part)
		}
		return "Fix the cause and run again. To see the program's output: " + command
	}
	waits := func(c *runCondition) bool { return c.check(m.Now()).state != met && !c.status.Job.Stopped }
	if c := find(waits); c != nil {
		return "To see what the job waits for: cube task explain " + c.hintName
	}
	return ""
}

// adviseOnSecret prints advice as soon as an instance fails with a new secret value. It tells the user when the
// deployment will time out and how to revert the secret.
func (m *runMonitor) adviseOnSecret(c *runCondition) {
	if m.secret == "" || m.advised {
		return
	}
	if c.status == nil || !c.deploying() {
		return
	}
	var state string
	for _, a := range c.status.Allocations {
		if a.JobVersion != c.version || !usesSecret(c.status.Job, a.Task, m.secret) {
			continue
		}
		switch {
		case a.Phase == api.PhaseFailed || a.Restarts > c.earlierRestarts[a.ID]:
			state = "is failing"
		case a.Health == api.HealthUnhealthy && a.Desired == api.DesiredRun: // It may only be slow to start.
			state = cmp.Or(state, "is not healthy yet")
		}
	}
	if state == "" {
		return
	}
	m.advised = true
	text := fmt.Sprintf("Job %q %s with the new value", c.name, state)
	if left := c.status.Deployment.Deadline.Sub(m.Now()); left > 0 {
		text += ". Unless the job recovers, the deployment will fail within " + cli.Duration(left)
	}
	m.screen.log(false, text)
	m.screen.log(false, "To undo the change now, press Ctrl-C and run: cube secret revert "+m.HintName(m.secret))
}

// usesSecret reports whether any container of the task uses the secret with the given full name.
func usesSecret(job *api.Job, task, secret string) bool {
	t := job.Task(task)
	if t == nil {
		return false
	}
	for _, in := range t.AllInputs() {
		for name := range in.AllSecrets() {
			if job.SecretName(name) == secret {
				return true
			}
		}
	}
	return false
}

// noteSlowStart says once why the command keeps waiting for an instance that fails its checks.
func (m *runMonitor) noteSlowStart(c *runCondition) {
	if m.notedSlowStart || m.advised {
		return
	}
	if r := c.readiness(); r.SlowInstance != "" {
		m.notedSlowStart = true
		m.screen.log(false, fmt.Sprintf("%s may still be starting: it has %s left to become healthy (healthy_deadline). Press Ctrl-C to detach", cli.Printable(r.SlowInstance), cli.Duration(r.SlowTimeLeft)))
	}
}

// explainNoNodes prints how to add nodes to an empty cluster.
func (m *runMonitor) explainNoNodes(ctx context.Context) {
	if refused := show.ReadRefusedClients(ctx, m.Session, m.cluster, api.Query{}); len(refused) > 0 {
		m.Print(show.RefusedText(cli.Format{}, refused) + "\n")
		return
	}
	waiting := slices.DeleteFunc(show.ReadWaitingMachines(ctx, m.Session, m.cluster, api.Query{}),
		func(w api.WaitingMachine) bool { return w.Role != api.RoleClient })
	if len(waiting) > 0 {
		m.Print(show.WaitingText(waiting) + "\n")
		return
	}
	m.Print("    Start a client on each machine that should run tasks:\n\n")
	m.Print("        cube agent -client -join " + m.joinAddress(ctx) + "\n\n")
}

// revertCommands names only one job of each namespace. Reverting it also reverts the others, so a second revert would
// undo the first. After a change to a secret, it names every job, because those jobs are reverted one by one.
func (m *runMonitor) revertCommands(ctx context.Context) (commands []string) {
	suggested := map[string]bool{}
	for _, job := range cli.SortedKeys(m.jobs) {
		if suggested[api.NamespaceOf(job)] {
			continue
		}
		target := m.revertTarget(ctx, m.jobs[job])
		if target == nil {
			continue
		}
		commands = append(commands, fmt.Sprint("cube task revert ", m.HintName(job), " ", target.Version))
		suggested[api.NamespaceOf(job)] = m.secret == ""
	}
	return commands
}

// revertTarget returns the stable version if an update has failed, and that version differs. Otherwise, it returns nil.
func (m *runMonitor) revertTarget(ctx context.Context, c *runCondition) *api.Job {
	if !c.atAwaitedVersion() || c.status.Job.Stopped {
		return nil
	}
	if c.check(m.Now()).state == met {
		return nil
	}
	history, _, err := m.cluster.JobHistory(ctx, c.name, api.Query{})
	if err != nil || len(history) == 0 {
		return nil
	}
	latest := history[0].Job
	i := slices.IndexFunc(history[1:], func(r *api.Revision) bool { return r.Job.Stable })
	if latest.Version > c.version || i < 0 || !latest.CanRevertTo(history[1+i].Job) {
		return nil
	}
	return history[1+i].Job
}

// joinAddress returns the -join address that a new client should use. This is the leader's gossip address, with the
// port omitted if it is the default.
func (m *runMonitor) joinAddress(ctx context.Context) string {
	const defaultPort = "5557"
	members, err := m.cluster.Members(ctx)
	if err != nil {
		return "<this server's address>"
	}
	best := ""
	for _, member := range members {
		if member.Role != api.RoleServer || member.Status != api.MemberAlive {
			continue
		}
		if best == "" || member.Leader {
			best = member.GossipAddr
		}
	}
	if best == "" {
		return "<this server's address>"
	}
	host, port, err := net.SplitHostPort(best)
	if err != nil {
		return best
	}
	isIPv6 := strings.Contains(host, ":")
	if port == defaultPort && !isIPv6 {
		return host
	}
	return best
}

// driverProblems returns the problems reported by nodes, but only if a driver is preventing placement.
func (m *runMonitor) driverProblems(ctx context.Context) []string {
	missing := false
	for _, c := range m.jobs {
		if c.status == nil || c.status.Evaluation == nil {
			continue
		}
		for _, e := range c.status.Evaluation.Explanations {
			for _, f := range e.Filters {
				missing = missing || f.Kind == api.FilterDriver
			}
		}
	}
	if !missing {
		return nil
	}
	nodes, _, err := m.cluster.ListNodes(ctx, api.Query{})
	if err != nil {
		return nil // These details are optional, and the placement failure has already been printed.
	}
	var out []string
	for _, n := range nodes {
		facts := wording.NodeFacts{Disconnected: !n.Connected, NeedsDocker: !n.Drivers[api.DriverExec].Healthy}
		for _, problem := range wording.NodeProblems(&n.Node, facts) {
			out = append(out, cli.Printable(n.Name+": "+problem))
		}
	}
	return out
}

// usernsRemapLines names the nodes of failing instances on which Docker remaps users. A program that can't open its
// files there just exits, so the node can't tell that the setting is the cause.
func (m *runMonitor) usernsRemapLines(ctx context.Context, failing []*api.Allocation) (lines []string) {
	if len(failing) == 0 {
		return nil
	}
	nodes, _, err := m.cluster.ListNodes(ctx, api.Query{})
	if err != nil {
		return nil // These details are optional, and the failure has already been printed.
	}
	for _, n := range nodes {
		failsHere := slices.ContainsFunc(failing, func(a *api.Allocation) bool { return a.NodeID == n.ID })
		if failsHere && n.RemapsUsers() {
			lines = append(lines, cli.Printable("On "+n.Name+", "+wording.UsernsRemap))
		}
	}
	if len(lines) > 0 {
		lines = append(lines, wording.UsernsRemapAdvice)
	}
	return lines
}
