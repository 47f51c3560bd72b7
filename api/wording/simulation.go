package wording

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/reason"
)

// PlainSimulation replaces the codes in s with English text, and fills in its summaries, notes and reasons.
func PlainSimulation(s *api.Simulation) {
	s.Summary = simulationSummary(s)
	s.Notes = serverLossLines(s.Servers, "No server is left")
	if s.Servers != "" {
		s.Notes = append(s.Notes, "Once the cluster is rebuilt, "+lowerFirst(s.Summary))
		s.Summary = "Nothing would move: the cluster would have no leader"
	} else {
		s.Notes = failoverLines(s.Failover)
	}
	if s.Waiting > 0 {
		s.Notes = append(s.Notes, "Already waiting for capacity: "+count(s.Waiting, "instance"))
	}
	if s.Skipped > 0 {
		s.Notes = append(s.Notes, "Not simulated: "+count(s.Skipped, "job")+
			" waiting for capacity, which may take up some of the free resources")
	}
	for i := range s.Jobs {
		job := &s.Jobs[i]
		job.Message = Reason(job.RawMessage)
		for k := range job.Tasks {
			plainTaskOutcome(&job.Tasks[k])
		}
	}
}

func plainTaskOutcome(t *api.TaskOutcome) {
	t.Summary = taskSummary(&t.Totals)
	t.Preempted = nil
	for _, why := range t.RawPreempted {
		t.Preempted = append(t.Preempted, Reason(why))
	}
	t.Reasons = slices.Clone(t.Preempted)
	if more := t.Evicted - len(t.Preempted); more > 0 {
		t.Reasons = append(t.Reasons, fmt.Sprintf("and %d more", more))
	}
	if t.Explanation != nil {
		t.Explanation = asSimulatedLoss(t.Explanation)
		t.Reasons = append(t.Reasons, Explanation(t.Explanation, time.Time{})...)
		t.Explanation = PlainExplanation(t.Explanation)
	}
}

// asSimulatedLoss rewords a note about a lost volume. The loss is only simulated, so the advice to release the volume
// would cut a healthy instance off from its data.
func asSimulatedLoss(e *api.Explanation) *api.Explanation {
	out := *e
	for _, p := range reason.Parts(e.Note) {
		var text string
		switch {
		case p.Is(reason.BoundToLost), p.Is(reason.BoundToBackup):
			text = "{1} would wait for its data, which is in volume {2} on {3}"
		case p.Is(reason.BoundToDead):
			text = "{1} would wait for its data, " + dataPlace(p.Args)
		case p.Is(reason.BoundToHost):
			text = "{1} would wait for {3}, where it has written to {2}"
		default:
			continue
		}
		out.Note = reason.Join(reason.Without(out.Note, p.Code), reason.FromText(fill(text, p.Args)))
	}
	return &out
}

// outcomeCount is the number of instances with a particular outcome.
type outcomeCount struct {
	n    int
	what string
}

func simulationSummary(s *api.Simulation) string {
	var parts []string
	outcomes := []outcomeCount{
		{s.Missing, "not placed"},
		{s.Moved, "moved"},
		{s.Replaced, "replaced"},
		{s.InPlace, "updated in place"},
		{s.Placed, "added"},
		{s.Stopped, "stopped"},
		{s.Evicted, "preempted"},
	}
	for _, p := range outcomes {
		if p.n == 0 {
			continue
		}
		if len(parts) == 0 { // only the first count includes the noun: "2 instances moved, 1 added"
			parts = append(parts, count(p.n, "instance")+" "+p.what)
		} else {
			parts = append(parts, fmt.Sprintf("%d %s", p.n, p.what))
		}
	}
	changes := strings.Join(parts, ", ")
	switch {
	case s.Missing > 0:
		return "Not everything would fit: " + changes
	case changes == "":
		return "Everything would fit: no instances are affected"
	}
	return "Everything would fit: " + changes
}

func taskSummary(t *api.Totals) string {
	var parts []string
	outcomes := []outcomeCount{
		{t.Missing, "not placed"},
		{t.Moved, "moved"},
		{t.Replaced, "replaced"},
		{t.InPlace, "updated in place"},
		{t.Placed, "new"},
		{t.Stopped, "stopped"},
	}
	for _, p := range outcomes {
		if p.n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", p.n, p.what))
		}
	}
	return strings.Join(parts, ", ")
}
