package server

import (
	"cmp"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// The state stores reasons as codes. The views in this file return copies for API responses, with the codes
// rendered as English text.

func allocationView(s *fsm.Snapshot, id api.ID) (*api.Allocation, bool) {
	a, ok := s.Allocation(id)
	if ok {
		a.Part = partOf(a.Message)
		a.ListensElsewhere = api.ListensElsewhere(a.Message)
		a.Message, a.DesiredReason = wording.Reason(a.Message), wording.Reason(a.DesiredReason)
	}
	return a, ok
}

// partOf returns the name of the sidecar or hook that r refers to, or "" for the main instance.
func partOf(r api.Reason) string {
	if parts := api.ReasonParts(r); len(parts) > 0 && parts[0].Code == api.ReasonHook && len(parts[0].Args) > 1 {
		return parts[0].Args[1]
	}
	return ""
}

// jobView returns the API representation of a job, with sensitive values redacted.
func jobView(j *api.Job) *api.Job {
	v := *j.Redacted() // Copy the job, because Redacted may return the one in the state.
	v.Origin = wording.Reason(v.Origin)
	if v.Scaled != nil {
		scaled := *v.Scaled
		scaled.What = wording.Reason(scaled.What)
		v.Scaled = &scaled
	}
	if v.Launched != nil {
		launched := *v.Launched
		launched.Note = wording.Reason(launched.Note)
		v.Launched = &launched
	}
	return &v
}

func evaluationView(s *fsm.Snapshot, e *api.Evaluation) *api.EvaluationView {
	v := e.View(s.Text())
	v.Message, v.Explanations = wording.Reason(v.Message), wording.PlainExplanations(v.Explanations)
	return v
}

// pageOf returns the page of a list selected by q.
func pageOf[T any](all []T, q api.Query) []T {
	all = all[min(q.Offset, len(all)):]
	return all[:min(cmp.Or(q.Limit, api.DefaultPageSize), len(all))]
}
