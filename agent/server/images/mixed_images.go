package images

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"cube/agent/server/core/loop"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
)

const (
	// comparePause lets one comparison cover a burst of starts.
	comparePause = 3 * time.Second
	// compareRetry is the delay after a node has failed to answer.
	compareRetry = time.Minute
	// maxCompared limits the queries for one job. Images are rarely loaded by hand on more nodes than that.
	maxCompared = 32
)

// mixedImages finds the jobs whose instances run different code under a name that has no digest. It only asks the nodes
// of a job whose instances have changed.
type mixedImages struct {
	service *Service
	byJob   atomic.Pointer[map[string]comparison] // never nil, and never modified in place
}

type comparison struct {
	index   uint64 // of the job's allocations
	problem *api.Problem
	retryAt time.Time // zero if all nodes have answered
}

func (s *Service) leadMixedImages(l *replica.Leadership) {
	m := &mixedImages{service: s}
	m.byJob.Store(&map[string]comparison{})
	s.mixed.Set(l, m)
	l.Go(func(ctx context.Context) error {
		return loop.Run(ctx, time.Now, func(now time.Time) (loop.Wakeup, error) { return m.pass(ctx, now), nil })
	})
}

func (s *Service) comparisons() map[string]comparison {
	if l := s.replica.Leadership(); l != nil {
		return *s.mixed.Get(l).byJob.Load()
	}
	return nil
}

func (s *Service) addMixedImages(ctx context.Context, list []api.Problem) []api.Problem {
	all := s.comparisons()
	for _, job := range slices.Sorted(maps.Keys(all)) {
		if p := all[job].problem; p != nil && api.PermissionsFrom(ctx).Sees(job) {
			list = append(list, *p)
		}
	}
	return list
}

func (m *mixedImages) pass(ctx context.Context, now time.Time) loop.Wakeup {
	r := m.service.replica
	wake := loop.Wakeup{Pause: comparePause}
	wake.Changes[0] = r.Watch(fsm.WatchKey{Table: fsm.TableAllocations})
	snapshot, next := r.Snapshot(), map[string]comparison{}
	for j := range snapshot.Jobs() {
		if j.Stopped || j.Type.Completes() {
			continue
		}
		if j.NoHost || !slices.ContainsFunc(j.Tasks, hasUnpinned) {
			continue
		}
		c := (*m.byJob.Load())[j.Name]
		index := snapshot.TableIndex(fsm.WatchKey{Table: fsm.TableJobAllocations, Key: j.Name})
		retryDue := !c.retryAt.IsZero() && !now.Before(c.retryAt)
		if c.index != index || retryDue {
			c = m.compare(ctx, snapshot, j)
			c.index = index
		}
		next[j.Name] = c
		if !c.retryAt.IsZero() {
			wake.At = api.Earliest(wake.At, c.retryAt)
		}
	}
	m.byJob.Store(&next)
	return wake
}

func hasUnpinned(t *api.Task) bool {
	return api.TraitsOf(t.Driver).NeedsImage && slices.ContainsFunc(t.ImageNames(), unpinned)
}

// unpinned leaves out names with runtime variables, which are meant to differ.
func unpinned(image *string) bool { return *image != "" && !strings.ContainsAny(*image, "@$") }

func (m *mixedImages) compare(ctx context.Context, snapshot *fsm.Snapshot, j *api.Job) (c comparison) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var copies model.ImageCopies
	for _, q := range copiesToCompare(snapshot, j) {
		answer, err := m.service.ask(ctx, q.node.ID, q.TagQuery)
		if err != nil {
			if api.CodeOf(err) != api.CodeNotSupported {
				c.retryAt = time.Now().Add(compareRetry)
			}
			continue
		}
		for _, found := range answer.Copies {
			found.Image = q.Image
			if !found.Running {
				continue
			}
			if conflict := copies.Add(q.node, found); conflict != nil {
				return comparison{problem: new(wording.MixedImagesProblem(j.Name, conflict))}
			}
		}
	}
	return c
}

type nodeQuery struct {
	node *api.Node
	model.TagQuery
}

// copiesToCompare returns nothing while an update or a restart is replacing the job's instances.
func copiesToCompare(snapshot *fsm.Snapshot, j *api.Job) (queries []nodeQuery) {
	running := map[string]int{} // by image
	for row := range snapshot.JobRows(j.Name) {
		t, n := j.Task(row.Task), snapshot.Node(row.Node)
		nodeReady := n != nil && n.Status == api.NodeReady
		switch {
		case row.Phase != api.PhaseRunning || !nodeReady:
			continue
		case row.Version != j.Version || t == nil:
			return nil
		case len(queries) >= maxCompared:
			continue
		}
		for _, image := range t.ImageNames() {
			q := nodeQuery{n, (&tagUse{job: j, task: t, image: image}).query()}
			q.Copies = true
			running[*image]++
			if unpinned(image) && !slices.Contains(queries, q) {
				queries = append(queries, q)
			}
		}
	}
	return slices.DeleteFunc(queries, func(q nodeQuery) bool { return running[q.Image] < 2 })
}
