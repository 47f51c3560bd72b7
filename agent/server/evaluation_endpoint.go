package server

import (
	"context"
	"slices"
	"strings"

	"cube/api"
	"cube/fsm"
)

func newest(all []*api.Evaluation) *api.Evaluation {
	return slices.MaxFunc(all, func(a, b *api.Evaluation) int { return compareIDs(a.ID, b.ID) })
}

func compareIDs(a, b api.ID) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	}
	return 0
}

func evaluationViews(snapshot *fsm.Snapshot, all []*api.Evaluation) []*api.EvaluationView {
	all = slices.SortedFunc(slices.Values(all), func(a, b *api.Evaluation) int { return compareIDs(b.ID, a.ID) })
	out := make([]*api.EvaluationView, len(all))
	for i, e := range all {
		out[i] = evaluationView(snapshot, e)
	}
	return out
}

// ListEvaluations implements api.Evaluations. The query prefix is matched against evaluation IDs.
func (s *Server) ListEvaluations(ctx context.Context, q api.Query) ([]*api.EvaluationView, api.ReadMeta, error) {
	p := api.PermissionsFrom(ctx)
	return read(ctx, s, q, lookup[[]*api.EvaluationView]{
		keys: staticKeys(fsm.WatchKey{Table: fsm.TableEvaluations}),
		get: func(snapshot *fsm.Snapshot) ([]*api.EvaluationView, error) {
			text, all := snapshot.Text(), []*api.Evaluation{}
			for e := range snapshot.Evaluations() {
				if p.Sees(e.Job) && (q.Prefix == "" || strings.HasPrefix(text.Format(e.ID), q.Prefix)) {
					all = append(all, e)
				}
			}
			return evaluationViews(snapshot, all), nil
		},
	})
}

// JobEvaluations implements api.Jobs.
func (s *Server) JobEvaluations(ctx context.Context, name string,
	q api.Query) ([]*api.EvaluationView, api.ReadMeta, error) {
	return read(ctx, s, q, lookup[[]*api.EvaluationView]{
		keys: jobKeys(name, fsm.TableJobEvaluations),
		get: func(snapshot *fsm.Snapshot) ([]*api.EvaluationView, error) {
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
	return resolve("evaluation", id, found, snapshot.Text().Format)
}

// Evaluation implements api.Evaluations.
func (s *Server) Evaluation(ctx context.Context, id string, q api.Query) (*api.EvaluationView, api.ReadMeta, error) {
	p := api.PermissionsFrom(ctx)
	return read(ctx, s, q, lookup[*api.EvaluationView]{
		keys: func(snapshot *fsm.Snapshot) ([]fsm.WatchKey, error) {
			key, err := findEvaluation(p, snapshot, id)
			return []fsm.WatchKey{{Table: fsm.TableEvaluations, ID: key}}, err
		},
		get: func(snapshot *fsm.Snapshot) (*api.EvaluationView, error) {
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
