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
	"cube/command/cli"
	"cube/command/show"
	"cube/command/submit"
)

// maxListedNodes is the maximum number of nodes to list individually. Above this limit, nodes are grouped by the
// reasons they were filtered out.
const maxListedNodes = 12

func newTaskExplain(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var node, evaluation string
	var evaluations bool
	return &cli.Command{
		Meta: m, Name: "task explain", Args: "[name]", Max: 1, Predict: cli.PredictJobs,
		JobArg:   true,
		Synopsis: "Explain where instances can and cannot run",
		Description: `
Lists and scores the nodes that can run another instance of each task, and explains why the rest were filtered out.
If no node qualifies, shows what the closest match is missing. Also shows why each existing instance was
placed. If there are many nodes, they are grouped by reason. To check one node in detail, use -node.

Scores reflect the current state of the cluster, not its state at placement time. For that, see the evaluations: the
scheduler records one whenever a change affects a job. A blocked evaluation waits until there is enough capacity.` +
			submit.InProjectHelp + " The default is the directory's job.",
		Example: `
$ cube task explain web
$ cube task explain -node n2 web
$ cube task explain -evals web
$ cube task explain -eval 6265b573`,
		Flags: func(f *flag.FlagSet) {
			read.DeclareData(f)
			f.BoolVar(&read.Verbose, "verbose", false, "Show full IDs and exact times, and list every node.")
			f.StringVar(&node, "node", "", "Show the result of each filter for this `node` (name or ID prefix).")
			f.BoolVar(&evaluations, "evals", false, "List the evaluations of the job, or of all jobs, newest first.")
			f.StringVar(&evaluation, "eval", "",
				"Instead of a job, show the cause and the result of the evaluation with this `ID` or ID prefix.")
			f.BoolVar(&read.Stale, "stale", false, "With -eval or -evals, allow any server to answer.")
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			if evaluation != "" {
				if len(args) > 0 || evaluations || node != "" {
					return errors.New("-eval cannot be combined with a name, -evals or -node")
				}
				return explainEvaluation(ctx, s, &read, evaluation)
			}
			switch {
			case evaluations && node != "":
				return errors.New("-evals cannot be combined with -node")
			case evaluations:
				return listEvaluations(ctx, s, &read, args)
			case read.Stale:
				return errors.New("-stale requires -evals or -eval")
			case len(args) == 0:
				t, err := submit.FindTarget(ctx, s, "", cli.JobOrTask)
				if err != nil {
					return err
				}
				args = []string{t.Name}
			}
			return explainJob(ctx, s, &read, args[0], node)
		},
	}
}

func explainJob(ctx context.Context, s *cli.Session, read *cli.ReadFlags, name, node string) error {
	if err := read.Check(); err != nil {
		return err
	}
	cluster, err := s.Cluster()
	if err != nil {
		return err
	}
	job, task := cli.SplitName(name)
	d, err := cluster.ExplainJob(ctx, job)
	if err == nil && node != "" {
		node, err = cli.ResolveNode(ctx, cluster, node)
	}
	if err == nil {
		err = selectTaskAndNode(d, task, node)
	}
	if err != nil {
		return cli.Failed(err, "explaining %q", name)
	}
	if done, err := read.Emit(s, d); done {
		return err
	}
	printDiagnosis(s, read.Format(s), d, node != "")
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

func printDiagnosis(s *cli.Session, f cli.Format, d *api.JobDiagnosis, oneNode bool) {
	instances := show.RunningOf(&d.Summary) + " instances running"
	isArray := d.Summary.Type.Completes() && d.Summary.Desired > 1
	if isArray && d.Summary.Counts.Complete > 0 {
		instances = show.ArrayProgress(&d.Summary)
	}
	s.Print(cli.Printable(fmt.Sprintf("Job %q version %d %s: %s", d.Job, d.Summary.Version,
		statusPhrase(d.Summary.Status), instances)) + "\n")
	if d.MadeBy != "" || d.MadeFrom != "" {
		submitted := fmt.Sprintf("Version %d was submitted %s", d.Summary.Version, f.Ago(d.MadeAt))
		s.Print(cli.Printable(submitted+createdBy(d)) + "\n")
	}
	unsuccessful := d.Deployment != nil && d.Deployment.Status != api.DeploymentSuccessful
	if unsuccessful && !d.Summary.Stopped {
		s.Print(cli.Printable("Deployment "+deploymentText(d.Deployment)) + "\n")
	}
	for _, line := range evaluationLines(f, d) {
		s.Print(cli.Printable(line) + "\n")
	}
	for _, warning := range d.Warnings {
		s.Print(cli.Printable("Warning: "+warning.Line()) + "\n")
	}
	if d.Summary.Stopped {
		s.Print("The job is stopped\n")
		return
	}
	for i := range d.Tasks {
		t := &d.Tasks[i]
		s.Section(cli.Printable(diagnosisTitle(t)))
		switch {
		case len(t.Nodes) == 0:
			s.Print("The cluster has no nodes\n")
		case oneNode:
			printNodeFilters(s, t)
		case len(t.Nodes) > maxListedNodes && !f.Verbose:
			printNodeGroups(s, t)
		default:
			printCandidates(s, f, t)
		}
		if limit := t.Limit; limit != "" && !oneNode {
			s.Print(cli.Printable(limit) + "\n")
		}
		if closest := wording.ClosestMatch(t); closest != "" {
			s.Print(cli.Printable(closest) + "\n")
		}
		if t.Advice != "" {
			s.Print(cli.Printable("Note: "+t.Advice) + "\n")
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
	if d.MadeBy != "" && !api.IsLoopAuthor(d.MadeBy) {
		// Omit the author if the leader created the version, since MadeFrom already explains it.
		text = ", by " + d.MadeBy
	}
	if d.MadeFrom != "" {
		text += ": " + d.MadeFrom
	}
	return text
}

// evaluationLines describes the last evaluation and when failed instances will be rescheduled, relative to now.
func evaluationLines(f cli.Format, d *api.JobDiagnosis) (lines []string) {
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
		lines = append(lines, wording.Retry(retry, f.Now))
	}
	if message != "" {
		first := fmt.Sprintf("Last evaluation, %s (%s): %s", f.Ago(e.ModifiedAt), wording.Cause(e.Cause), message)
		lines = append([]string{first}, lines...)
	}
	return lines
}

func diagnosisTitle(t *api.TaskDiagnosis) string {
	if t.Algorithm == "" {
		return fmt.Sprintf("Nodes for %s (runs on %s)", t.Task, cli.CountOf(t.Wanted, "node"))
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
		text += fmt.Sprintf(", score %.3f, %s running", n.Score.Total, cli.CountOf(n.Instances, "instance"))
	}
	return text
}

// printCandidates lists all nodes from best to worst, with one line per failed filter.
func printCandidates(s *cli.Session, f cli.Format, t *api.TaskDiagnosis) {
	every := t.Algorithm == ""
	table := cli.NewTable("Node", "Instances", "Score", "Reason")
	if every {
		table = cli.NewTable("Node", "Instances", "Fits", "Reason")
	}
	for _, n := range t.BestFirst() {
		why := wording.Candidate(&n, t.Algorithm, f.Now).Reasons
		table.Add(n.Name, fmt.Sprint(n.Instances), scoreText(&n, every), why[0])
		for _, more := range why[1:] {
			table.Rows = append(table.Rows, []string{"", "", "", cli.Printable(more)})
		}
	}
	s.PrintTable(f, table)
}

// printNodeGroups lists the best nodes and groups the others by the filters that rule them out.
func printNodeGroups(s *cli.Session, t *api.TaskDiagnosis) {
	const best = 5
	nodes := t.BestFirst()
	fit := 0 // The nodes that fit have a score, and come first.
	for fit < len(nodes) && nodes[fit].Score != nil {
		if fit < best {
			s.Print(cli.Printable(fitLine(&nodes[fit], t.Algorithm)) + "\n")
		}
		fit++
	}
	if fit > best {
		s.Print(fmt.Sprintf("and %s\n", cli.CountOf(fit-best, "more node")))
	}
	for _, g := range wording.NodeGroups(nodes) {
		names := strings.Join(g.Examples, ", ")
		if g.Nodes > len(g.Examples) {
			names += ", ..."
		}
		line := fmt.Sprintf("%s ruled out (%s): %s", cli.CountOf(g.Nodes, "node"), names, strings.Join(g.Reasons, "; "))
		s.Print(cli.Printable(line) + "\n")
	}
}

// printNodeFilters prints the result of each filter for a single node.
func printNodeFilters(s *cli.Session, t *api.TaskDiagnosis) {
	n := &t.Nodes[0]
	table := cli.NewTable("Filter", "Passed", "Requested", "Found")
	table.ColorColumn(1, func(word string) string {
		if word == "no" {
			return s.Style.Paint(cli.Red, word)
		}
		return s.Style.Paint(cli.Green, word)
	})
	for _, filter := range t.Filters {
		name := wording.Filter(filter)
		at := slices.IndexFunc(n.Failures, func(f api.FilterFailure) bool { return f.Filter == filter })
		if at < 0 {
			table.Add(name, "yes")
			continue
		}
		table.Add(name, "no", wording.Wanted(&n.Failures[at].FilterResult), wording.Seen(&n.Failures[at].FilterResult))
	}
	s.Print(table.Render(s.Style, s.Width()))
	if n.Score != nil {
		s.Print(cli.Printable(fitLine(n, t.Algorithm)) + "\n")
	}
}

// printReasons lists the instances and why each was placed.
func printReasons(s *cli.Session, f cli.Format, t *api.TaskDiagnosis) {
	if len(t.Instances) == 0 {
		return
	}
	s.Section(cli.Printable("Instances of " + t.Task))
	table := cli.NewTable("Instance", "ID", "Node", "Version", "Status", "Placed", "Evaluation", "Reason")
	table.ColorColumn(4, s.Style.State)
	for _, r := range t.Instances {
		table.Add(r.Name, f.ID(r.Allocation), r.Node, fmt.Sprint(r.JobVersion), r.Phase.String(), f.Ago(r.At),
			f.ID(r.Evaluation), wording.PlacedBecause(&r, f.ID))
	}
	s.PrintTable(f, table)
	if t.More > 0 {
		s.Print(fmt.Sprintf("and %s\n", cli.CountOf(t.More, "more running instance")))
	}
}
