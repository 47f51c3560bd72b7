package server

import (
	"cube/api"
	"cube/fsm"
)

const (
	maxRequestID = 64  // bytes
	maxWho       = 256 // bytes
)

// checkWrite verifies that this server is the leader and that the request's metadata is valid.
func (s *Server) checkWrite(w api.WriteMeta) error {
	if _, err := s.currentLeadership(); err != nil {
		return err
	}
	if len(w.RequestID) > maxRequestID || len(w.Who) > maxWho {
		return api.Errorf(api.CodeTooLarge,
			"the request ID must not exceed %d bytes and the username must not exceed %d bytes",
			maxRequestID, maxWho)
	}
	return nil
}

// writeJobs commits a command that registers or updates jobs on behalf of a user.
func (s *Server) writeJobs(body fsm.Body, w api.WriteMeta) (*api.Registered, error) {
	if err := s.checkWrite(w); err != nil {
		return nil, err
	}
	result, err := s.proposer.apply(body, userOrigin(w))
	if err != nil {
		return nil, err
	}
	out := &api.Registered{Index: result.Index}
	text := s.machine.Snapshot().Text()
	for _, r := range result.Registered {
		job := api.RegisteredJob{Name: r.Name, Version: r.Version, Changed: r.Changed}
		if r.Evaluation != 0 {
			job.Evaluation = text.Format(r.Evaluation)
		}
		out.Jobs = append(out.Jobs, job)
	}
	return out, nil
}

// writeForEvaluation commits a user-requested change and returns the resulting evaluation. If no evaluation was
// created, it returns a placeholder that is marked complete and has no ID.
func (s *Server) writeForEvaluation(body fsm.Body, w api.WriteMeta) (*api.EvaluationView, error) {
	if err := s.checkWrite(w); err != nil {
		return nil, err
	}
	result, err := s.proposer.apply(body, userOrigin(w))
	if err != nil {
		return nil, err
	}
	snapshot := s.machine.Snapshot()
	if e := snapshot.Evaluation(result.Evaluation); e != nil {
		return evaluationView(snapshot, e), nil
	}
	return &api.EvaluationView{Status: api.EvalComplete, Message: "nothing to change"}, nil
}

// withoutRequestID returns the origin for a command that contains random data. A retry would have different contents,
// so the state machine would reject it for reusing the request ID.
func withoutRequestID(w api.WriteMeta) origin {
	w.RequestID = ""
	return userOrigin(w)
}
