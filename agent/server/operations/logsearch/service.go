// Package logsearch searches the logs that nodes keep. The leader asks them when somebody looks, and stores nothing.
package logsearch

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"sync"
	"time"

	"cube/agent/server/core/dispatcher"
	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/agent/server/operations/charts"
	"cube/api"
	"cube/api/logmerge"
	"cube/fsm"
	"cube/internal/lib/share"
	"cube/internal/lib/sysmem"
	"cube/internal/protocol/rpc"
)

const (
	maxNodes             = 100 // that one search asks
	maxSearchesPerCaller = 4
	// The server allows one search for each memoryPerSearch of the machine's memory. A tail takes up to 16 MiB, here
	// and on each node.
	memoryPerSearch = 512 << 20
	maxNotices      = 20                  // from one node
	answerWait      = logmerge.MaxSilence // until a node confirms that it is searching
	lineWait        = 2 * time.Minute     // for a node's next line, during which the other nodes' lines wait too
)

// Service implements api.LogSearcher. It is safe for concurrent use.
type Service struct {
	replica    *replica.Replica
	dispatcher *dispatcher.Service
	searches   share.Pool
	rule       share.Rule // for searches
}

// New returns the service.
func New(r *replica.Replica, dispatcher *dispatcher.Service) *Service {
	return &Service{replica: r, dispatcher: dispatcher, rule: searchRule(sysmem.Limit())}
}

// searchRule limits the searches that run at once on a machine with the given memory. Each caller can always have one.
func searchRule(memory int64) share.Rule {
	all := share.Soft(memory / memoryPerSearch)
	return func(own, total, n int64) bool { return own < maxSearchesPerCaller && all(own, total, n) }
}

// SearchLogs implements api.LogSearcher.
func (s *Service) SearchLogs(ctx context.Context, name string, q api.LogSearch) (iter.Seq[api.LogEntry], error) {
	if _, err := s.replica.CurrentLeadership(); err != nil {
		return nil, err
	}
	snapshot := s.replica.Snapshot()
	job := snapshot.Job(name)
	if job == nil {
		return nil, view.JobNotFound(snapshot, name)
	}
	if err := q.Check(); err != nil {
		return nil, err
	}
	if err := checkNames(job, q); err != nil {
		return nil, err
	}
	query := rpc.LogSearch{LogSearch: q, Job: cmp.Or(job.Parent, name), Created: job.CreateIndex}
	if job.Parent != "" {
		query.Child = name
	}
	nodes, complete := nodesToAsk(snapshot, name, q.Since)
	return func(yield func(api.LogEntry) bool) {
		ctx, cancel := context.WithTimeout(ctx, api.MaxSearchTime)
		defer cancel()
		who := api.PermissionsFrom(ctx).Who
		if err := s.searches.Wait(ctx, who, s.rule); err != nil {
			yield(logmerge.NoticeFailed.Entry("nothing was searched, because your other searches are still running"))
			return
		}
		defer s.searches.Release(who, 1)
		if !complete {
			gap := logmerge.NoticeGap.Entry("lines may be missing: the cluster is large, so only %d of the job's recent nodes were asked", len(nodes))
			if !yield(gap) {
				return
			}
		}
		parts := make([]logmerge.Found, len(nodes))
		var asking sync.WaitGroup
		for i, n := range nodes {
			asking.Go(func() { parts[i].Entries = s.ask(ctx, n, query) })
		}
		asking.Wait()
		logmerge.Merge(parts, q)(yield)
	}, nil
}

// checkNames keeps a misspelled name from looking like a search without matches.
func checkNames(job *api.Job, q api.LogSearch) error {
	status := &api.JobStatus{Job: job}
	if _, err := status.OnlyTask(q.Task); err != nil {
		return err
	}
	if q.Part == "" {
		return nil
	}
	for _, t := range job.Tasks {
		for i := range t.Parts {
			if t.Parts[i].Name == q.Part {
				return nil
			}
		}
	}
	return api.Errorf(api.CodeNotFound, "job %q has no sidecar or hook named %.80q", job.Name, q.Part)
}

type node struct {
	id, name string
	ranJob   bool // false if the state doesn't tell
	removed  bool
}

// nodesToAsk returns all nodes of a small cluster, because the state forgets where a job ran sooner than nodes do.
func nodesToAsk(snapshot *fsm.Snapshot, job string, since time.Time) (nodes []node, complete bool) {
	known := charts.NodesOf(snapshot, job, since.Unix())
	for _, id := range known[:min(len(known), maxNodes)] {
		nodes = append(nodes, node{id: id, name: snapshot.NodeName(id), ranJob: true,
			removed: snapshot.Node(id) == nil})
	}
	all := slices.Clone(nodes)
	for n := range snapshot.Nodes() {
		if _, listed := slices.BinarySearch(known, n.ID); !listed {
			all = append(all, node{id: n.ID, name: n.Name})
		}
		if max(len(all), len(known)) > maxNodes {
			return nodes, false
		}
	}
	return all, true
}

// ask starts the search on a node. It ends with ctx.
func (s *Service) ask(ctx context.Context, n node, q rpc.LogSearch) iter.Seq[api.LogEntry] {
	ctx, cancel := context.WithCancelCause(ctx)
	silence := time.AfterFunc(answerWait, func() { cancel(errors.New("it took too long; try a shorter time range")) })
	defer silence.Stop()
	var entries iter.Seq[api.LogEntry]
	worker, err := s.dispatcher.WorkerOf(n.id)
	if err == nil {
		entries, err = worker.SearchLogs(ctx, q)
	}
	if err != nil {
		return slices.Values([]api.LogEntry{n.unanswered()})
	}
	return func(yield func(api.LogEntry) bool) {
		defer silence.Stop()
		silence.Reset(lineWait)
		notices := map[logmerge.NoticeKind]int{}
		for e := range entries {
			if e.Notice != "" {
				kind := logmerge.NoticeFailed
				if e.Notice == string(logmerge.NoticeGap) {
					kind = logmerge.NoticeGap
				}
				notices[kind]++
				if notices[kind] > maxNotices {
					continue
				} else if notices[kind] == maxNotices {
					e.Message = "more lines are missing; choose a shorter time range to see which"
				}
				e = kind.Entry("node %s: %s", n.name, e.Message)
			}
			e.Node = n.name
			silence.Stop()
			if !yield(e) {
				return
			}
			silence.Reset(lineWait)
		}
	}
}

func (n node) unanswered() api.LogEntry {
	switch {
	case n.removed:
		return logmerge.NoticeGap.Entry("node %s was removed, so its lines are missing", n.name)
	case n.ranJob:
		return logmerge.NoticeFailed.Entry("no answer from node %s, so its lines are missing", n.name)
	}
	return logmerge.NoticeGap.Entry("no answer from node %s: if the job ran there, those lines are missing", n.name)
}

// PurgedJobs implements rpc.Dispatcher. A stale state does no harm, because the jobs that it lacks have later indexes.
func (s *Service) PurgedJobs(_ context.Context, q *rpc.PurgeQuery) (*rpc.PurgeAnswer, error) {
	snapshot := s.replica.Snapshot()
	if snapshot.Epoch() != q.Epoch {
		return nil, api.Errorf(api.CodeUnavailable, "the node has not registered since the latest restore")
	}
	answer := &rpc.PurgeAnswer{Before: map[string]uint64{}}
	if snapshot.Held() { // A newer snapshot may yet bring the jobs back.
		return answer, nil
	}
	for _, name := range q.Jobs {
		answer.Before[name] = snapshot.Index()
		if job := snapshot.Job(name); job != nil {
			answer.Before[name] = job.CreateIndex
		}
	}
	return answer, nil
}
