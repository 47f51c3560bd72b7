package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"

	"cube/api"
	"cube/api/wording"
)

// maxListedNodes is the maximum number of nodes to list individually. Above this limit, nodes are grouped by the
// reasons they were filtered out.
const maxListedNodes = 12

func newTaskExplain(m *Meta) *command {
	var read readFlags
	var node, evaluation string
	var evaluations bool
	return &command{
		meta: m, name: "task explain", args: "[name]", max: 1, predict: predictJobs,
		jobArg:   true,
		synopsis: "Explain where instances can and cannot run",
		description: `
Lists and scores the nodes that can run another instance of each task, and explains why the rest were filtered out.
If no node qualifies, shows what the closest match is missing. Also shows why each existing instance was
placed. If there are many nodes, they are grouped by reason. To check one node in detail, use -node.

Scores reflect the current state of the cluster, not its state at placement time. For that, see the evaluations: the
scheduler records one whenever a change affects a job. A blocked evaluation waits until there is enough capacity.`,
		example: `
$ cube task explain web
$ cube task explain -node n2 web
$ cube task explain -evals web
$ cube task explain -eval 6265b573`,
		flags: func(f *flag.FlagSet) {
			read.declareData(f)
			f.BoolVar(&read.verbose, "verbose", false, "Show full IDs and exact times, and list every node.")
			f.StringVar(&node, "node", "", "Show the result of each filter for this `node` (name or ID prefix).")
			f.BoolVar(&evaluations, "evals", false, "List the evaluations of the job, or of all jobs, newest first.")
			f.StringVar(&evaluation, "eval", "",
				"Instead of a job, show the cause and the result of the evaluation with this `ID` or ID prefix.")
			f.BoolVar(&read.stale, "stale", false, "With -eval or -evals, allow any server to answer.")
		},
		run: func(ctx context.Context, s *session, args []string) error {
			switch {
			case evaluation != "" && (len(args) > 0 || evaluations || node != ""):
				return errors.New("-eval cannot be combined with a name, -evals or -node")
			case evaluation != "":
				return explainEvaluation(ctx, s, &read, evaluation)
			case evaluations && node != "":
				return errors.New("-evals cannot be combined with -node")
			case evaluations:
				return listEvaluations(ctx, s, &read, args)
			case len(args) == 0:
				return errors.New("missing argument: this command requires <name>, -evals or -eval")
			case read.stale:
				return errors.New("-stale requires -evals or -eval")
			}
			return explainJob(ctx, s, &read, args[0], node)
		},
	}
}

func explainJob(ctx context.Context, s *session, read *readFlags, name, node string) error {
	if err := read.check(); err != nil {
		return err
	}
	cluster, err := s.cluster()
	if err != nil {
		return err
	}
	job, task := splitName(name)
	d, err := cluster.ExplainJob(ctx, job)
	if err == nil && node != "" {
		node, err = resolveNode(ctx, cluster, node)
	}
	if err == nil {
		err = selectTaskAndNode(d, task, node)
	}
	if err != nil {
		return failed(err, "explaining %q", name)
	}
	if done, err := read.emit(s, d); done {
		return err
	}
	printDiagnosis(s, read.format(s), d, node != "")
	return nil
}

// selectTaskAndNode filters the diagnosis by task and node ID. Empty arguments match everything.
func selectTaskAndNode(d *api.JobDiagnosis, task, node string) error {
	if task != "" && len(d.Tasks) > 0 {
		var names []string
		for _, t := range d.Tasks {
			names = append(names, t.Task)
		}
		d.Tasks = slices.DeleteFunc(d.Tasks, func(t api.TaskDiagnosis) bool { return t.Task != task })
		if len(d.Tasks) == 0 {
			return api.Errorf(api.CodeNotFound, "job %q has no task %q. Available tasks: %s", d.Job, task,
				strings.Join(names, ", "))
		}
	}
	for i := range d.Tasks {
		if node == "" {
			continue
		}
		t := &d.Tasks[i]
		found := slices.DeleteFunc(slices.Clone(t.Nodes), func(n api.NodeDiagnosis) bool { return n.ID != node })
		if len(found) == 0 {
			return fmt.Errorf("node %s just joined the cluster. Try again shortly", node)
		}
		t.Nodes, t.Nearest = found, -1
		if len(found[0].Failures) > 0 {
			t.Nearest = 0
		}
		t.Instances = slices.DeleteFunc(t.Instances, func(r api.InstanceReason) bool { return r.Node != found[0].Name })
	}
	return nil
}

// statusPhrase converts a job status to a phrase such as "is rolling out", for use after "Job X version N".
func statusPhrase(status string) string {
	switch status {
	case api.JobUpdating:
		return "is rolling out"
	case api.JobUpdateStuck:
		return "cannot be rolled out"
	case api.JobUpdatePaused:
		return "is paused"
	case api.JobUpdateFailed:
		return "failed to roll out"
	case api.JobLastRunFailed:
		return "failed in its last run"
	}
	return "is " + status
}

func printDiagnosis(s *session, f format, d *api.JobDiagnosis, oneNode bool) {
	instances := runningOf(&d.Summary) + " instances running"
	if d.Summary.Type.Completes() && d.Summary.Desired > 1 && d.Summary.Counts.Complete > 0 {
		instances = arrayProgress(&d.Summary)
	}
	s.print(printable(fmt.Sprintf("Job %q version %d %s: %s", d.Job, d.Summary.Version,
		statusPhrase(d.Summary.Status), instances)) + "\n")
	if d.MadeBy != "" || d.MadeFrom != "" {
		submitted := fmt.Sprintf("Version %d was submitted %s", d.Summary.Version, f.ago(d.MadeAt))
		s.print(printable(submitted+createdBy(d)) + "\n")
	}
	if r := d.Deployment; r != nil && r.Status != api.DeploymentSuccessful && !d.Summary.Stopped {
		s.print(printable("Deployment "+deploymentText(r)) + "\n")
	}
	for _, line := range evaluationLines(f, d) {
		s.print(printable(line) + "\n")
	}
	for _, warning := range d.Warnings {
		s.print(printable("Warning: "+warning.Line()) + "\n")
	}
	if d.Summary.Stopped {
		s.print("The job is stopped\n")
		return
	}
	for i := range d.Tasks {
		t := &d.Tasks[i]
		s.section(printable(diagnosisTitle(t)))
		switch {
		case len(t.Nodes) == 0:
			s.print("The cluster has no nodes\n")
		case oneNode:
			printNodeFilters(s, t)
		case len(t.Nodes) > maxListedNodes && !f.verbose:
			printNodeGroups(s, t)
		default:
			printCandidates(s, f, t)
		}
		if limit := t.Limit; limit != "" && !oneNode {
			s.print(printable(limit) + "\n")
		}
		if closest := wording.ClosestMatch(t); closest != "" {
			s.print(printable(closest) + "\n")
		}
		if t.Advice != "" {
			s.print(printable("Note: "+t.Advice) + "\n")
		}
		printReasons(s, f, t)
	}
}

// deploymentText describes the state of a deployment.
func deploymentText(d *api.DeploymentView) string {
	verb := string(d.Status)
	if d.Status == api.DeploymentRunning {
		verb = "in progress"
	}
	if d.Reason == "" {
		return verb
	}
	return verb + ": " + d.Reason
}

// createdBy describes the author and origin of the current version.
func createdBy(d *api.JobDiagnosis) (text string) {
	if d.MadeBy != "" && !strings.HasPrefix(d.MadeBy, "leader/") {
		// Omit the author if the leader created the version, since MadeFrom already explains it.
		text = ", by " + d.MadeBy
	}
	if d.MadeFrom != "" {
		text += ": " + d.MadeFrom
	}
	return text
}

// evaluationLines describes the last evaluation and when failed instances will be rescheduled, relative to now.
func evaluationLines(f format, d *api.JobDiagnosis) (lines []string) {
	e := d.Evaluation
	if e == nil {
		return nil
	}
	message := e.Message
	for i := range e.Explanations {
		retry := e.Explanations[i].Retry
		if retry == nil || d.Summary.Stopped {
			continue
		}
		lines = append(lines, wording.Retry(retry, f.now))
	}
	if message != "" {
		lines = append(
			[]string{fmt.Sprintf("Last evaluation, %s (%s): %s", f.ago(e.ModifiedAt), wording.Cause(e.Cause), message)},
			lines...)
	}
	return lines
}

func diagnosisTitle(t *api.TaskDiagnosis) string {
	if t.Algorithm == "" {
		return fmt.Sprintf("Nodes for %s (runs on %s)", t.Task, countOf(t.Wanted, "node"))
	}
	return fmt.Sprintf("Nodes for another instance of %s (%s)", t.Task, t.Algorithm)
}

func scoreText(n *api.NodeDiagnosis, everyNode bool) string {
	switch {
	case n.Score == nil && everyNode:
		return "no"
	case n.Score == nil:
		return "-"
	case everyNode:
		return "yes"
	}
	return fmt.Sprintf("%.3f", n.Score.Total)
}

// fitLine describes a node that can run an instance or is already running one.
func fitLine(n *api.NodeDiagnosis, algorithm string) string {
	text := n.Name + ": " + wording.Fit(n, algorithm)
	if algorithm != "" {
		text += fmt.Sprintf(", score %.3f, %s running", n.Score.Total, countOf(n.Instances, "instance"))
	}
	return text
}

// printCandidates lists all nodes from best to worst, with one line per failed filter.
func printCandidates(s *session, f format, t *api.TaskDiagnosis) {
	every := t.Algorithm == ""
	table := newTable("Node", "Instances", "Score", "Reason")
	if every {
		table = newTable("Node", "Instances", "Fits", "Reason")
	}
	for _, n := range t.BestFirst() {
		why := wording.Candidate(&n, t.Algorithm, f.now).Reasons
		table.add(n.Name, fmt.Sprint(n.Instances), scoreText(&n, every), why[0])
		for _, more := range why[1:] {
			table.rows = append(table.rows, []string{"", "", "", printable(more)})
		}
	}
	s.printTable(f, table)
}

// printNodeGroups lists the best nodes and groups the others by the filters that rule them out.
func printNodeGroups(s *session, t *api.TaskDiagnosis) {
	const best = 5
	nodes, fit := t.BestFirst(), 0
	for ; fit < len(nodes) && nodes[fit].Score != nil; fit++ {
		if fit < best {
			s.print(printable(fitLine(&nodes[fit], t.Algorithm)) + "\n")
		}
	}
	if fit > best {
		s.print(fmt.Sprintf("and %s\n", countOf(fit-best, "more node")))
	}
	for _, g := range wording.NodeGroups(nodes) {
		names := strings.Join(g.Examples, ", ")
		if g.Nodes > len(g.Examples) {
			names += ", ..."
		}
		line := fmt.Sprintf("%s ruled out (%s): %s", countOf(g.Nodes, "node"), names, strings.Join(g.Reasons, "; "))
		s.print(printable(line) + "\n")
	}
}

// printNodeFilters prints the result of each filter for a single node.
func printNodeFilters(s *session, t *api.TaskDiagnosis) {
	n := &t.Nodes[0]
	table := newTable("Filter", "Passed", "Requested", "Found")
	table.colorColumn(1, func(word string) string {
		if word == "no" {
			return s.style.paint(red, word)
		}
		return s.style.paint(green, word)
	})
	for _, filter := range t.Filters {
		name := wording.Filter(filter)
		at := slices.IndexFunc(n.Failures, func(f api.FilterFailure) bool { return f.Filter == filter })
		if at < 0 {
			table.add(name, "yes")
			continue
		}
		table.add(name, "no", wording.Wanted(&n.Failures[at].FilterResult), wording.Seen(&n.Failures[at].FilterResult))
	}
	s.print(table.render(s.style, s.width()))
	if n.Score != nil {
		s.print(printable(fitLine(n, t.Algorithm)) + "\n")
	}
}

// printReasons lists the instances and why each was placed.
func printReasons(s *session, f format, t *api.TaskDiagnosis) {
	if len(t.Instances) == 0 {
		return
	}
	s.section(printable("Instances of " + t.Task))
	table := newTable("Instance", "ID", "Node", "Version", "Status", "Placed", "Evaluation", "Reason")
	table.colorColumn(4, s.style.state)
	for _, r := range t.Instances {
		table.add(r.Name, f.id(r.Allocation), r.Node, fmt.Sprint(r.JobVersion), r.Phase.String(), f.ago(r.At),
			f.id(r.Evaluation), wording.PlacedBecause(&r, f.id))
	}
	s.printTable(f, table)
	if t.More > 0 {
		s.print(fmt.Sprintf("and %s\n", countOf(t.More, "more running instance")))
	}
}
