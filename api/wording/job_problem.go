package wording

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/problemkind"
	"cube/api/reason"
	"cube/internal/model"
)

// rated gives a problem the usual severity of its kind.
func rated(p api.Problem) api.Problem {
	p.Severity = problemkind.Of(p.Kind).Severity
	return p
}

func jobProblem(kind, job, summary, reason, hint string) api.Problem {
	return rated(api.Problem{Kind: kind, Object: api.ProblemJob, Name: job, Job: job, Summary: summary,
		Reason: strings.TrimSuffix(reason, ".") + ".", Hint: hint})
}

// NotPlacedProblem describes a task with instances that the scheduler could not place. nearest is the node that comes
// closest to fitting, or nil if there is none.
func NotPlacedProblem(j *api.Job, e *api.Explanation, nearest *api.NodeDiagnosis) api.Problem {
	missing := e.Wanted - e.Placed
	p := jobProblem(api.KindNotPlaced, j.Name,
		someInstances(missing, e.Wanted, TaskLabel(j, e.Task))+" not placed", whyNotPlaced(e), "")
	stuck := e.NoNodeFits() || e.GaveUp
	if j.Type.Completes() || !stuck {
		p.Severity = api.SeverityWarning // It is normal for batch jobs and dependent tasks to wait.
	}
	switch {
	case reason.Has(e.Note, reason.NoNodes):
		p.Severity = api.SeverityError
		p.Hint = "Add a machine to the cluster. 'cube node invite' prints the command to run on that machine."
	case missing <= 0:
		p.Summary = "Waiting to apply changes to instances"
	case nearest != nil && !reason.Has(e.Note, reason.BoundToBackup, reason.BoundToDead):
		// With those, the note says what to do, and another node would not help.
		p.Hint = whatWouldFit(nearest)
	}
	if p.Severity == api.SeverityWarning {
		p.Kind = api.KindWaiting
	}
	p.Hint = cmp.Or(p.Hint, explainHint(j.Name))
	return p
}

func explainHint(job string) string { return "For details, run 'cube task explain " + job + "'." }

// TaskLabel returns the task's name if a summary needs it, because the job has others.
func TaskLabel(j *api.Job, task string) string {
	if len(j.Tasks) == 1 {
		return ""
	}
	return task
}

// someInstances returns text such as "1 of 3 web instances". label may be empty.
func someInstances(n, of int, label string) string {
	return fmt.Sprintf("%d of %s", n, count(of, strings.TrimSpace(label+" instance")))
}

// UnexplainedProblem describes instances that should run, and for whose absence Cube has no better explanation.
func UnexplainedProblem(j *api.Job, missing int) api.Problem {
	return jobProblem(api.KindWaiting, j.Name, count(missing, "instance")+" not placed",
		"They are waiting for the scheduler, which has given no reason", explainHint(j.Name))
}

func whyNotPlaced(e *api.Explanation) string {
	note := Reason(e.Note)
	if e.Retry != nil {
		note = strings.TrimSuffix(Retry(e.Retry, time.Time{})+"; "+note, "; ")
	}
	if len(e.Filters) == 0 {
		return "Task " + e.Task + " is blocked: " + cmp.Or(note, "the scheduler has not placed it yet")
	}
	if reason.Has(e.Note, reason.BoundToLost, reason.BoundToBackup, reason.BoundToDead, reason.BoundToCopy,
		reason.BoundToCopyOrBackup) {
		return note // Where the data is says it all. A count of the other nodes would only bury that.
	}
	reasons := append(filterCounts(e), note)
	text := "No node can run task " + e.Task + ": " + strings.Join(reasons, "; ")
	return strings.TrimSuffix(text, "; ") // The note may be empty.
}

// whatWouldFit is like remedy, but reports how much to request rather than how much is missing.
func whatWouldFit(nearest *api.NodeDiagnosis) string {
	if lacksData(nearest) {
		return ""
	}
	var limits, conditions []string
	var others api.NodeDiagnosis
	for _, f := range nearest.Failures {
		switch {
		case !f.Kind.Numeric():
			others.Failures = append(others.Failures, f)
		case f.Least > 0:
			limits = append(limits, exactAmount(f.Filter, f.Least))
		default:
			conditions = append(conditions, "if it had "+exactAmount(f.Filter, f.Need)+" free")
		}
	}
	if len(limits) > 0 {
		conditions = append(conditions, "if the task requested at most "+strings.Join(limits, " and "))
	}
	if other := remedy(&others); other != "" {
		conditions = append(conditions, other)
	}
	if len(conditions) == 0 {
		return ""
	}
	action := "Change the task file and run it again, or add a suitable node."
	first := nearest.Failures[0].Kind
	isMoving := func(f api.FilterFailure) bool { return reason.Has(f.Seen, reason.VolumeMoving) }
	switch {
	case slices.ContainsFunc(nearest.Failures, isMoving):
		action = "Wait until the move has finished. 'cube volume list' shows its progress."
	case len(nearest.Failures) == 1 && nearest.Failures[0].Seen == reason.NodeStatus.New(string(api.NodeDown)):
		action = "Bring the node back: check the machine and its Cube agent."
	case first == api.FilterReady || first == api.FilterDriver:
		action = "To see what is wrong with the node, run 'cube node status " + nearest.Name + "'."
	case first == api.FilterPreviewRoom:
		action = "Free up space on the node. 'cube cluster status' says what uses the most."
	case first == api.FilterQuota:
		action = "To see the quota usage, run 'cube namespace status " + nearest.Failures[0].Name + "'."
	case len(others.Failures) == 0:
		action = "Lower the resources in the task file, stop other jobs, or add a node with enough capacity."
	}
	return "It would fit on " + nearest.Name + " " + strings.Join(conditions, ", and ") + ". " + action
}

// exactAmount formats an amount without rounding, because a request for the rounded amount might not fit.
func exactAmount(f api.Filter, n int64) string {
	if f.Kind == api.FilterMemory || f.Kind == api.FilterDisk {
		return fmt.Sprintf("%d MiB of %s", n, resource(f))
	}
	return formatAmount(f.Kind, n) + " " + resource(f)
}

// FailingInstances describes a group of instances in a job that have the same kind of problem. One instance serves as
// an example.
type FailingInstances struct {
	Count, Desired int
	Row            model.AllocationRow
	Status         model.AllocationStatus
	Node           string // name of the example's node
	Label          string // see TaskLabel
	Batch          bool   // the job runs to completion
}

func (f *FailingInstances) describe(kind, state, verb, detail, hint string) api.Problem {
	name := api.InstanceName(f.Row.Job, f.Row.Task, f.Row.Slot)
	reason := fmt.Sprintf("Instance %s on %s %s", name, f.Node, verb)
	if detail != "" {
		reason += ": " + detail
	}
	summary := someInstances(f.Count, max(f.Count, f.Desired), f.Label) + " " + state
	p := jobProblem(kind, f.Row.Job, summary, reason, hint)
	p.NodeID = f.Row.Node
	if p.Severity == api.SeverityError && f.Row.Failure != model.FailureNone {
		p.Cause = fmt.Sprint(f.Row.Failure)
		if f.Batch { // A service's exit code comes and goes with its restarts.
			p.Cause += fmt.Sprint(" ", f.Status.ExitCode)
		}
	}
	return p
}

func (f *FailingInstances) cannotStart(state, verb, detail, hint string) api.Problem {
	return f.describe(api.KindCannotStart, state, verb, detail, hint)
}

// UnreachableProblem describes instances whose node is down or has lost its engine, and that have not been replaced.
func UnreachableProblem(f *FailingInstances) api.Problem {
	return f.describe(api.KindUnreachable, "out of reach", "is waiting for its node", "",
		"To see what is wrong with the node, run 'cube node status "+f.Node+"'.")
}

// FailureProblem describes instances that cannot start, keep exiting or have failed. t is their task.
func FailureProblem(f *FailingInstances, t *api.Task) api.Problem {
	logs := "'cube task logs " + f.Row.Job + "'"
	state := "crashing"
	verb := "has been restarted " + count(int(f.Row.Restarts), "time")
	kind := api.KindCrashing
	switch {
	case f.Row.Phase == api.PhaseFailed:
		state, verb = "failed", "has failed"
	case f.Row.CrashedOnce() || f.Batch: // A batch job has attempts left.
		kind = api.KindRestarted
		state, verb = "restarted", "has exited"
	}
	// The message is cleared when an instance runs again, but the cause of its last exit is kept.
	message := ""
	if f.Row.Phase != api.PhaseRunning &&
		!reason.Has(f.Status.Message, reason.Progress, reason.AwaitTurn, reason.SlowStart) {
		message = Reason(f.Status.Message)
	}
	retrying := "the node is trying again. For the last error, run 'cube task timeline " + f.Row.Job + "'"
	switch f.Row.Failure {
	case model.FailureImage:
		if len(t.Artifacts) > 0 {
			return f.cannotStart("cannot start", "cannot get its files", cmp.Or(message, retrying),
				"Fix the error in the task file, then run the job again.")
		}
		return f.cannotStart("cannot pull the image", "cannot start", cmp.Or(message, retrying), pullHint(f, t))
	case model.FailureImageDenied:
		return deniedInstancesProblem(f, t, retrying)
	case model.FailureImageRefused:
		return f.cannotStart("cannot start", "is not running", cmp.Or(message, retrying),
			"Correct the task or its image, and run the file again.")
	case model.FailureStart, model.FailurePortTaken:
		return f.cannotStart("cannot start", "is not running", cmp.Or(message, retrying), startHint(f))
	case model.FailureOOM:
		return f.describe(api.KindOutOfMemory, "out of memory", verb,
			cmp.Or(message, "out of memory"), memoryHint(f, t))
	case model.FailureCheck:
		return f.describe(kind, state, verb, cmp.Or(message, "its health check failed"), checkHint(f))
	case model.FailureTimeout:
		return f.describe(kind, state, verb, cmp.Or(message, "it exceeded its time limit"),
			"Raise max_run_duration, or find out why it is slow with "+logs+".")
	}
	hint := "The program's output usually shows the cause: run " + logs + "."
	if f.Status.ExitCode == 0 && reason.Has(f.Status.Message, reason.ServiceExit) {
		hint = `If the program is meant to finish, set type = "batch". To see its output, run ` + logs + "."
	}
	if t.MayEnd() && f.Row.Phase == api.PhaseFailed {
		hint += " To try again, run 'cube task restart " + f.Row.Job + "/" + t.Name + "'."
	}
	exit := api.ExitText(int(f.Status.ExitCode), int(f.Status.Signal))
	return f.describe(kind, state, verb, cmp.Or(message, exit), hint)
}

func pullHint(f *FailingInstances, t *api.Task) string {
	if api.IsClusterImage(t.Image) {
		return "Push the image again, or run the task file again if the task has a build block."
	}
	if name, pin := api.CutLocalPin(t.Image); pin != "" {
		return "Build or load the image " + name + " on that node, then run the file again."
	}
	ifPrivate := "If it is private, " + logIn(api.ImageRegistry(t.Image), f.Node) + "."
	if _, digest := api.SplitPin(t.Image); digest != "" {
		return "If the registry has deleted this image, run the task file with -pull. " + ifPrivate
	}
	return "Check the name and tag of the image " + t.Image + ". " + ifPrivate
}

func memoryHint(f *FailingInstances, t *api.Task) string {
	if reason.NodeRanOut(f.Status.Message) || t.Resources.MemoryLimit() == 0 {
		return fmt.Sprintf(
			"The node ran out of memory, and task %s reserves %s. Set each task's memory to what it really uses.",
			t.Name, api.FormatMiB(t.Resources.Memory))
	}
	if len(t.Networks) > 0 { // It may come from a Compose file.
		return fmt.Sprintf("Task %s is limited to %s. Raise its mem_limit or its resources, and run the job again.", t.Name,
			api.FormatMiB(t.Resources.MemoryLimit()))
	}
	key := "memory"
	r := t.Resources
	usesDefaults := r.Memory == api.DefaultMemory && r.MemoryMax == api.DefaultMemoryMax
	if r.MemoryMax != 0 && !usesDefaults {
		key = "memory_max"
	}
	return fmt.Sprintf("Task %s is limited to %s. Raise %s in its resources block and run the job again.", t.Name,
		api.FormatMiB(t.Resources.MemoryLimit()), key)
}

// UnhealthyProblem describes running instances whose checks fail. t is their task.
func UnhealthyProblem(f *FailingInstances, t *api.Task) api.Problem {
	hint := checkHint(f)
	if !model.ListensElsewhere(f.Status.Message) {
		hint += " If the program hangs, run 'cube task restart " + f.Row.Job + "/" + t.Name + "'."
		if !slices.ContainsFunc(t.Checks, func(c api.Check) bool { return c.RestartAfter > 0 }) {
			hint += " To have Cube do that, set restart_after in the check."
		}
	}
	failsOver := slices.ContainsFunc(t.Ports, func(p api.Port) bool { return p.OnUnhealthy == api.PortClose })
	knowsRoles := slices.ContainsFunc(t.Checks, func(c api.Check) bool { return c.RoutingOnly })
	if failsOver && !knowsRoles && f.Count == t.Count-1 {
		hint = "If the check only passes on a primary, set routing_only = true in it. " + hint
	}
	p := f.describe(api.KindUnhealthy, "unhealthy", "is failing its health check", Reason(f.Status.Message), hint)
	p.Cause = p.Kind // Unlike a crash, a hang lasts until somebody acts.
	if f.Count >= f.Desired {
		p.Severity = api.SeverityError
	}
	return p
}

// SlowStartProblem describes instances that are taking unusually long to start or to become healthy.
func SlowStartProblem(f *FailingInstances) api.Problem {
	if f.Row.Phase == api.PhaseRunning {
		return f.describe(api.KindSlowStart, "not healthy yet",
			"has not passed its health check yet", Reason(f.Status.Message), checkHint(f))
	}
	return f.describe(api.KindSlowStart, "slow to start", "has not started yet",
		Reason(f.Status.Message), explainHint(f.Row.Job))
}

func startHint(f *FailingInstances) string {
	if f.Row.Phase == api.PhaseFailed {
		return "Fix the error in the task file or on the node, then run the job again."
	}
	return "Cube keeps trying, and may succeed by itself. If not, fix the task file or the node."
}

func checkHint(f *FailingInstances) string {
	if model.ListensElsewhere(f.Status.Message) {
		return "Make the program listen on 0.0.0.0, and on the port that its port block or its route names."
	}
	return "To see the program's output, run 'cube task logs " + f.Row.Job + "'. If the check has never passed, make sure that it uses the right port and path."
}

// updateName is the subject of a sentence about a version's deployment.
func updateName(version uint64) string {
	if version == 1 {
		return "First deployment"
	}
	return fmt.Sprintf("Update to version %d", version)
}

func lowerFirst(text string) string { return strings.ToLower(text[:1]) + text[1:] }

// DeploymentProblem describes a deployment that has failed, is paused, or is waiting for promotion.
func DeploymentProblem(d *model.Deployment) api.Problem {
	update := updateName(d.Version)
	command := func(verb string) string { return "'cube deployment " + verb + " " + d.Job + "'" }
	switch d.Status {
	case api.DeploymentFailed:
		retry := "To try again, run " + command("resume") + "."
		if reason.Has(d.Reason, reason.MoreErrors) {
			retry = "Run 'cube task logs " + d.Job + "' to find the cause. If the errors are expected, set ignore_errors = true in the update block."
		}
		return jobProblem(api.KindUpdateFailed, d.Job, update+" failed",
			"The deployment stopped: "+Reason(d.Reason), retry)
	case api.DeploymentPaused:
		return jobProblem(api.KindUpdateWaits, d.Job, update+" is paused",
			"It was paused by "+cmp.Or(d.By, "a user"), "To continue, run "+command("resume")+".")
	}
	return jobProblem(api.KindUpdateWaits, d.Job, update+" is waiting for promotion",
		"All canaries are healthy", "To update the other instances, run "+command("promote")+".")
}

// AwaitedReleaseProblem describes a job that can't run its version, because the release step of another job has failed.
// launched is the version that its runs use instead, or nil.
func AwaitedReleaseProblem(j *api.Job, w model.ReleaseWait, launched *api.Job) api.Problem {
	reason := fmt.Sprintf("It has the same code as %s, whose release step has not succeeded", w.Step)
	if launched != nil {
		reason += fmt.Sprintf(". Its runs use version %d", launched.Version)
	}
	return jobProblem("release-failed", j.Name, fmt.Sprintf("Version %d cannot start", j.Version),
		reason, "Fix the step or go back to the earlier code, and run the task file again.")
}

// LapsedTokenProblem describes a task whose token has lost its role; see api.TaskAPI.GrantedBy.
func LapsedTokenProblem(j *api.Job, t *api.Task, by api.Submitter) api.Problem {
	fix := "To give it a new token, run the task file again."
	if j.IsRun() {
		fix = "Stop this run. Then run the task file again, and dispatch another."
	}
	return jobProblem("task-token", j.Name, "Task "+t.Name+" can no longer use the API",
		fmt.Sprintf("Its token has the role %s from %s, whose access was revoked or has expired", t.API.Role,
			strings.TrimPrefix(by.Subjects[0], "user:")), fix)
}

// RotatedTokenProblem describes a task with an instance whose token is older than the root certificate.
func RotatedTokenProblem(j *api.Job, t *api.Task) api.Problem {
	return jobProblem("task-token", j.Name, "Task "+t.Name+" can no longer use the API",
		"Its token ended when the root certificate was replaced",
		"To give it a new token, run 'cube task restart "+j.Name+"'.")
}

// QueuedRun says what a queued run of the given job is waiting for. parent is nil if it was purged.
func QueuedRun(parent *api.Job) string {
	if parent == nil || parent.Stopped || parent.Parameterized == nil {
		return "queued until its job is started again"
	}
	return "queued, because " + count(parent.Parameterized.Parallel, "run") + " may go at once"
}

// BlockedScheduleProblem describes a periodic job with the status api.JobBlocked.
func BlockedScheduleProblem(j *api.Job) api.Problem {
	hint := "To see its runs, run 'cube task status " + j.Name + "'."
	if run := j.Launched.Blocker(); run != "" {
		hint = "If that run hangs, run 'cube task stop " + run + "'. Then, to make up for the skipped run, run 'cube task dispatch " +
			j.Name + "'. To limit future runs, set max_run_duration."
	}
	return jobProblem(api.KindRunsSkipped, j.Name, "Scheduled runs are being skipped",
		"The run at "+j.Periodic.Local(j.Launched.Time)+" was not started: "+Reason(j.Launched.Note), hint)
}

// CutShortProblem describes instances of a scheduled run that were lost or stopped, and that nothing replaces. why says
// what has ended the example.
func CutShortProblem(f *FailingInstances, why api.Reason) api.Problem {
	verb := "was stopped before it had finished"
	if f.Row.Phase == api.PhaseLost {
		verb = "was lost, and may or may not have done its work"
	}
	return f.describe(api.KindRunCutShort, "cut short", verb, Reason(why), "")
}

// IncompleteRunProblem describes a scheduled run that has failed, and has no instance that says why.
func IncompleteRunProblem(run *api.Job) api.Problem {
	return jobProblem(api.KindRunCutShort, run.Name, "The run did not complete",
		"Its node has been removed, or it has found none in time", "")
}

// WithDispatchHint adds the way on after a run of a periodic job has failed for good.
func WithDispatchHint(p api.Problem, parent string) api.Problem {
	p.Hint = strings.TrimSpace(p.Hint + " Cube doesn't repeat this run. To start another one now, run 'cube task dispatch " + parent + "'.")
	return p
}

// MissedRunProblem describes a periodic job whose run at the given time did not start. why may be empty.
func MissedRunProblem(j *api.Job, at time.Time, why api.Reason) api.Problem {
	return jobProblem(api.KindRunMissed, j.Name, "A scheduled run was missed",
		"The run at "+j.Periodic.Local(at)+" was not started: "+cmp.Or(Reason(why), "the leader's log says why"),
		"To make up for it, run 'cube task dispatch "+j.Name+"'.")
}

// DuringUpdate rewrites a job's problem to mention the update if the job's status shows a failed or stuck update.
func DuringUpdate(p api.Problem, s *api.JobSummary) api.Problem {
	outcome := map[string]string{api.JobUpdateFailed: "failed", api.JobUpdateStuck: "is stuck"}[s.Status]
	if outcome != "" {
		p.Severity = api.SeverityError
		p.Summary = updateName(s.Version) + " " + outcome + ": " + lowerFirst(p.Summary)
	}
	return p
}

// WithRevertHint adds the command that reverts the job to its stable version. The command names the version, because a
// revert also covers the other jobs of the run. Following their hints too would otherwise revert a second time.
func WithRevertHint(p api.Problem, version uint64) api.Problem {
	hint := fmt.Sprintf("To go back to the last stable version, run 'cube task revert %s %d'.", p.Name, version)
	p.Hint = strings.TrimSpace(p.Hint + " " + hint)
	return p
}
