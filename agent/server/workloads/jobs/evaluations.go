package jobs

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
)

func evaluationViews(snapshot *fsm.Snapshot, all []*api.Evaluation) []*api.EvaluationView {
	all = slices.SortedFunc(slices.Values(all), func(a, b *api.Evaluation) int { return cmp.Compare(b.ID, a.ID) })
	out := make([]*api.EvaluationView, len(all))
	for i, e := range all {
		out[i] = evaluationView(snapshot, e)
	}
	return out
}

// ListEvaluations implements api.Evaluations. The query prefix is matched against evaluation IDs.
func (s *Service) ListEvaluations(ctx context.Context, q api.Query) ([]*api.EvaluationView, api.ReadMeta, error) {
	p := api.PermissionsFrom(ctx)
	return replica.Read(ctx, s.replica, q, replica.Lookup[[]*api.EvaluationView]{
		Keys: replica.StaticKeys(fsm.WatchKey{Table: fsm.TableEvaluations}),
		Get: func(snapshot *fsm.Snapshot) ([]*api.EvaluationView, error) {
			text, all := snapshot.Text(), []*api.Evaluation{}
			for e := range snapshot.Evaluations() {
				if !p.Sees(e.Job) {
					continue
				}
				if q.Prefix == "" || strings.HasPrefix(text.Format(e.ID), q.Prefix) {
					all = append(all, e)
				}
			}
			return evaluationViews(snapshot, all), nil
		},
	})
}

// JobEvaluations implements api.Jobs.
func (s *Service) JobEvaluations(ctx context.Context, name string,
	q api.Query) ([]*api.EvaluationView, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, q, replica.Lookup[[]*api.EvaluationView]{
		Keys: view.JobKeys(name, fsm.TableJobEvaluations),
		Get: func(snapshot *fsm.Snapshot) ([]*api.EvaluationView, error) {
			return evaluationViews(snapshot, snapshot.JobEvaluations(name)), nil
		},
	})
}

func findEvaluation(p *api.Permissions, snapshot *fsm.Snapshot, id string) (api.ID, error) {
	var found []api.ID
	if id != "" {
		found = slices.DeleteFunc(snapshot.FindEvaluations(id),
			func(id api.ID) bool { return !p.Sees(snapshot.Evaluation(id).Job) })
	}
	return view.Resolve("evaluation", id, found, snapshot.Text().Format)
}

// Evaluation implements api.Evaluations.
func (s *Service) Evaluation(ctx context.Context, id string, q api.Query) (*api.EvaluationView, api.ReadMeta, error) {
	p := api.PermissionsFrom(ctx)
	return replica.Read(ctx, s.replica, q, replica.Lookup[*api.EvaluationView]{
		Keys: func(snapshot *fsm.Snapshot) ([]fsm.WatchKey, error) {
			key, err := findEvaluation(p, snapshot, id)
			return []fsm.WatchKey{{Table: fsm.TableEvaluations, ID: key}}, err
		},
		Get: func(snapshot *fsm.Snapshot) (*api.EvaluationView, error) {
			key, err := findEvaluation(p, snapshot, id)
			if err != nil {
				return nil, err
			}
			e := snapshot.Evaluation(key)
			if e == nil {
				return nil, api.Errorf(api.CodeNotFound, "evaluation %s no longer exists", id)
			}
			return evaluationView(snapshot, e), nil
		},
	})
}

func evaluationView(s *fsm.Snapshot, e *api.Evaluation) *api.EvaluationView {
	v := model.EvaluationView(e, s.Text(), wording.Reason)
	v.Explanations = wording.PlainExplanations(v.Explanations)
	return v
}

// writeForEvaluation commits a user-requested change and returns the resulting evaluation. If no evaluation was
// created, it returns a placeholder that is marked complete and has no ID.
func (s *Service) writeForEvaluation(body fsm.Body, w api.WriteMeta) (*api.EvaluationView, error) {
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	result, err := s.replica.Apply(body, replica.UserOrigin(w))
	if err != nil {
		return nil, err
	}
	snapshot := s.replica.Snapshot()
	if e := snapshot.Evaluation(result.Evaluation); e != nil {
		return evaluationView(snapshot, e), nil
	}
	return &api.EvaluationView{Status: api.EvalComplete, Message: "nothing to change"}, nil
}
