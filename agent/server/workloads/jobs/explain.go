package jobs

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"cube/agent/server/core/view"
	"cube/agent/server/workloads/deployments"
	"cube/agent/server/workloads/scheduling"
	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
	"cube/scheduler"
)

// ExplainJob implements api.DryRuns.
func (s *Service) ExplainJob(ctx context.Context, name string) (*api.JobDiagnosis, error) {
	return scheduling.OnLeader(ctx, s.scheduling,
		func(snapshot *fsm.Snapshot, o scheduler.Options) (*api.JobDiagnosis, error) {
			job := snapshot.Job(name)
			if job == nil {
				return nil, view.JobNotFound(snapshot, name)
			}
			d := &api.JobDiagnosis{Job: name, Summary: snapshot.Summary(name), MadeAt: job.SubmittedAt,
				MadeBy: job.SubmittedBy, MadeFrom: wording.Reason(job.Provenance()),
				Deployment: deployments.View(snapshot, snapshot.Deployment(name)), Index: snapshot.Index()}
			if all := snapshot.JobEvaluations(name); len(all) > 0 {
				d.Evaluation = evaluationView(snapshot, view.NewestEvaluation(all))
			}
			if job.Stopped {
				return d, nil
			}
			d.Warnings = namesWarnings(snapshot, job)
			for _, t := range job.Tasks {
				diagnosis := scheduler.Diagnose(snapshot, job, t.Name, o)
				wording.PlainDiagnosis(&diagnosis)
				diagnosis.Instances, diagnosis.More = instanceReasons(snapshot, name, t.Name, nil, api.MaxExplained)
				d.Tasks = append(d.Tasks, diagnosis)
			}
			return d, nil
		})
}

// instanceReasons explains why each of a task's instances was placed on its node, including failed instances that
// haven't been replaced. If the "only" argument is not nil, the result is limited to that slot. The second result is
// the number of instances that were omitted because of the limit.
func instanceReasons(snapshot *fsm.Snapshot, job, task string, only *int,
	limit int) (out []api.InstanceReason, more int) {
	rows := rowsToExplain(snapshot, job, task, only)
	for _, row := range rows[:min(len(rows), limit)] {
		a, ok := view.Allocation(snapshot, row.ID)
		if !ok {
			continue
		}
		r := api.InstanceReason{Name: a.Name, Allocation: a.ID, Node: a.NodeName, JobVersion: a.JobVersion,
			Desired: a.Desired, Phase: a.Phase,
			At: a.CreatedAt, Evaluation: a.Evaluation, Replaces: a.Replaces}
		if a.Phase != api.PhaseRunning {
			r.Message = a.Message
		}
		if e := snapshot.Evaluation(row.Evaluation); e != nil {
			r.Cause, r.CauseNode = e.Cause, e.Node
			r.CauseText = causeText(snapshot, &row, e)
			if n := snapshot.Node(e.Node); n != nil {
				r.CauseNode = n.Name
			}
		}
		out = append(out, r)
	}
	return out, len(rows) - len(out)
}

// causeText explains why the evaluation e placed an instance. It returns "" if the evaluation's cause says enough.
func causeText(snapshot *fsm.Snapshot, row *model.AllocationRow, e *api.Evaluation) string {
	if last, ok := snapshot.Row(row.Replaces); ok {
		if last.Phase == api.PhaseFailed && last.Version == row.Version {
			return wording.Reason(last.Failure.Reason(snapshot.NodeName(last.Node)))
		}
		if last.HandedOver() && last.Version == row.Version {
			return wording.Reason(reason.DeniedOn.New(snapshot.NodeName(last.Node)))
		}
		if model.EvaluationUnrelatedTo(e, &last, row.Version) {
			return fmt.Sprintf("update to version %d", row.Version)
		}
	}
	d := snapshot.Deployment(row.Job)
	outdated := d != nil && row.Version < d.Version
	if e.Cause == api.CauseDeployment && outdated {
		return wording.Reason(d.Change())
	}
	return ""
}

// rowsToExplain returns the rows for instanceReasons, starting with those that are not running.
func rowsToExplain(snapshot *fsm.Snapshot, job, task string, only *int) (rows []model.AllocationRow) {
	latest := map[uint32]model.AllocationRow{}
	for row := range snapshot.JobRows(job) {
		otherSlot := only != nil && int(row.Slot) != *only
		if row.Task != task || otherSlot {
			continue
		}
		if row.Live() {
			rows = append(rows, row)
		}
		// Find the latest allocation in each slot, comparing versions before IDs. This way, a failed replacement stays
		// in the list until the instance it was meant to replace is updated to a later version.
		last := latest[row.Slot]
		order := cmp.Or(cmp.Compare(row.Version, last.Version), cmp.Compare(row.ID, last.ID))
		if order > 0 {
			latest[row.Slot] = row
		}
	}
	for _, slot := range slices.Sorted(maps.Keys(latest)) {
		if row := latest[slot]; row.Phase == api.PhaseFailed && row.Desired == api.DesiredRun {
			rows = append(rows, row)
		}
	}
	slices.SortStableFunc(rows, func(a, b model.AllocationRow) int {
		return cmp.Compare(problemsFirst(a), problemsFirst(b))
	})
	return rows
}

// problemsFirst returns a sort key that puts running instances last, since users are most interested in problems.
func problemsFirst(row model.AllocationRow) int {
	if row.Phase == api.PhaseRunning && row.Desired == api.DesiredRun {
		return 1
	}
	return 0
}

// namesWarnings describes the first few nodes on which the job's containers can't reach services by name.
func namesWarnings(snapshot *fsm.Snapshot, job *api.Job) (warnings []api.Problem) {
	const limit = 5
	usesNames := func(t *api.Task) bool { return t.Driver == api.DefaultDriver || api.TraitsOf(t.Driver).Sandboxed }
	seen := map[string]bool{}
	for row := range snapshot.JobRows(job.Name) {
		if seen[row.Node] {
			continue
		}
		if t := job.Task(row.Task); t == nil || !usesNames(t) {
			continue
		}
		seen[row.Node] = true
		n := snapshot.Node(row.Node)
		hasTrouble := n != nil && n.Attributes["names.trouble"] != ""
		if hasTrouble && len(warnings) < limit {
			trouble := wording.Attribute(n.Attributes["names.trouble"])
			warnings = append(warnings, wording.JobWarning(job.Name, n.Name+": "+trouble, ""))
		}
	}
	return warnings
}
