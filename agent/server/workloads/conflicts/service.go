// Package conflicts finds out, before a Compose project is submitted, whether a node can give it its ports, networks
// and container names. It only provides early errors. The scheduler and the nodes decide when an instance starts.
package conflicts

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"cube/agent/server/core/dispatcher"
	"cube/agent/server/core/view"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
	"cube/jobspec"
	"cube/scheduler"
)

const (
	// askTimeout is how long a node that hangs can delay a submission.
	askTimeout = 3 * time.Second
	// maxAskedNodes keeps a submission from reaching every node of a large cluster. The others count as free.
	maxAskedNodes = 16
	// maxQuestions is the number of nodes that are asked at a time, for all submissions.
	maxQuestions = 32
)

// Service checks submissions. It is safe for concurrent use.
type Service struct {
	dispatcher *dispatcher.Service
	questions  *semaphore.Weighted // the questions in flight
}

// New returns the service.
func New(dispatcher *dispatcher.Service) *Service {
	return &Service{dispatcher: dispatcher, questions: semaphore.NewWeighted(maxQuestions)}
}

// Check refuses a project that none of its nodes can take. A node that doesn't answer counts as free. The warnings
// name the nodes on which a project would fail, and the container names that a job won't get.
func (s *Service) Check(ctx context.Context, snapshot *fsm.Snapshot, jobs []*api.Job) ([]api.Problem, error) {
	var warnings []api.Problem
	for _, j := range jobs {
		current := snapshot.Job(j.Name)
		warnings = append(warnings, ignoredNames(current, j)...)
		c := newClaims(current, j)
		if c.empty() {
			continue
		}
		found, err := judge(j, s.inspect(ctx, snapshot, c, jobs))
		if err != nil {
			return nil, err
		}
		warnings = append(warnings, found...)
	}
	return warnings, nil
}

// verdict says what is in a job's way on one node. The zero value means that no obstacle is known.
type verdict struct {
	obstacle *api.FieldError // keeps a task from starting
	avoided  bool            // the scheduler knows the obstacle
	names    []*api.FieldError
}

func judge(j *api.Job, verdicts []verdict) (warnings []api.Problem, _ error) {
	free := func(v verdict) bool { return v.obstacle == nil }
	if len(verdicts) > 0 && !slices.ContainsFunc(verdicts, free) {
		field := *verdicts[0].obstacle
		if len(verdicts) > 1 {
			field.Err = fmt.Errorf("none of %d nodes can run the job: %w", len(verdicts), field.Err)
		}
		return nil, view.ErrorInFile(api.CodeConflict, j, &field)
	}
	for _, v := range verdicts {
		if v.obstacle != nil && !v.avoided {
			warnings = append(warnings, warning(j, v.obstacle, "Until then, the job fails if it is placed there."))
		}
		for _, field := range v.names {
			warnings = append(warnings, warning(j, field, ""))
		}
	}
	return warnings, nil
}

func warning(j *api.Job, field *api.FieldError, hint string) api.Problem {
	w := wording.JobWarning(j.Name, fmt.Sprintf("job %q: %v", j.Name, field), hint)
	if at := jobspec.Locate(j, field); at != nil {
		w.Summary = fmt.Sprintf("%s: %v", at.Position(), field.Err)
		w.InFile = at
	}
	return w
}

// inspect returns a verdict for each node that the job could run on.
func (s *Service) inspect(ctx context.Context, snapshot *fsm.Snapshot, c claims, submitted []*api.Job) []verdict {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	nodes := candidates(snapshot, c.job)
	verdicts := make([]verdict, len(nodes))
	var asking sync.WaitGroup
	asked := 0
	for i, n := range nodes {
		rest, obstacle := c.checkState(ctx, snapshot, n, submitted)
		if obstacle != nil {
			verdicts[i] = verdict{obstacle: obstacle, avoided: true}
			continue
		}
		if asked == maxAskedNodes {
			break
		}
		asked++
		asking.Go(func() { verdicts[i] = rest.explain(ctx, n, s.ask(ctx, n, rest)) })
	}
	asking.Wait()
	return verdicts
}

// ask returns nil if the node doesn't answer.
func (s *Service) ask(ctx context.Context, n *api.Node, c claims) []model.Conflict {
	if c.empty() || !s.dispatcher.Reaches(n) {
		return nil
	}
	if err := s.questions.Acquire(ctx, 1); err != nil {
		return nil
	}
	defer s.questions.Release(1)
	worker, err := s.dispatcher.WorkerOf(n.ID)
	if err != nil {
		return nil
	}
	found, err := worker.FindConflicts(ctx, c.query())
	if err != nil {
		return nil
	}
	return found
}

// candidates returns the ready nodes that the job could run on. If the job has data, only the nodes with that data
// count. If one of the candidates already runs the job, only that node counts.
func candidates(snapshot *fsm.Snapshot, j *api.Job) (nodes []*api.Node) {
	var tests []func(*api.Node) bool
	var data []string
	for _, t := range j.Tasks {
		tests = append(tests, scheduler.Allows(j, t))
		for _, b := range snapshot.HostBindings(j, t, 0) {
			data = append(data, b.NodeID)
		}
	}
	for b := range snapshot.VolumeBindings(j.VolumeOwner(), "") {
		if j.Needs(b) {
			data = append(data, b.NodeID)
		}
	}
	for n := range snapshot.Nodes() {
		refuses := func(allows func(*api.Node) bool) bool { return !allows(n) }
		awayFromData := data != nil && !slices.Contains(data, n.ID)
		if !n.Ready() || awayFromData {
			continue
		}
		if !slices.ContainsFunc(tests, refuses) {
			nodes = append(nodes, n)
		}
	}
	for row := range snapshot.JobRows(j.Name) {
		if n := snapshot.Node(row.Node); row.Live() && slices.Contains(nodes, n) {
			return []*api.Node{n}
		}
	}
	return nodes
}
