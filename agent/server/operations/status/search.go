package status

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"

	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/api"
	"cube/fsm"
	"cube/internal/model"
)

// minSearchPrefix is the shortest ID prefix to search for. Shorter prefixes match too many IDs to be useful.
const minSearchPrefix = 4

// Search implements api.StatusReader.
func (s *Service) Search(ctx context.Context, text string, q api.Query) ([]api.SearchResult, api.ReadMeta, error) {
	text = strings.ToLower(strings.TrimSpace(text))
	if len(text) > api.MaxSearchText {
		return nil, api.ReadMeta{}, api.Errorf(api.CodeInvalid, "the search text must be at most %d bytes, got %d",
			api.MaxSearchText, len(text))
	}
	p := api.PermissionsFrom(ctx)
	return replica.Read(ctx, s.replica, api.Query{Stale: q.Stale}, replica.Lookup[[]api.SearchResult]{
		Keys: replica.StaticKeys(fsm.WatchKey{Table: fsm.TableAny}),
		Get: func(snapshot *fsm.Snapshot) ([]api.SearchResult, error) {
			return slices.Concat(searchJobs(p, snapshot, text), searchTasks(p, snapshot, text),
				searchNodes(snapshot, text), searchInstances(p, snapshot, text), searchRoutes(p, snapshot, text),
				searchSecrets(p, snapshot, text)), nil
		},
	})
}

func searchJobs(p *api.Permissions, s *fsm.Snapshot, text string) []api.SearchResult {
	best := bestMatches{text: text}
	for j := range s.Jobs() {
		if contains(j.Name, text) && p.Sees(j.Name) {
			best.add(api.SearchResult{Kind: api.SearchJob, Name: j.Name})
		}
	}
	for i, r := range best.results {
		best.results[i].Status = s.Summary(r.Name).Status
	}
	return best.results
}

// searchTasks leaves out the tasks of runs, which repeat their parent's, and those that are named after their job.
func searchTasks(p *api.Permissions, s *fsm.Snapshot, text string) []api.SearchResult {
	best := bestMatches{text: text}
	for j := range s.Jobs() {
		if j.Parent != "" || !p.Sees(j.Name) {
			continue
		}
		for _, t := range j.Tasks {
			if contains(t.Name, text) && t.Name != api.ShortName(j.Name) {
				best.add(api.SearchResult{Kind: api.SearchTask, Name: t.Name, Job: j.Name})
			}
		}
	}
	return best.results
}

func searchNodes(s *fsm.Snapshot, text string) []api.SearchResult {
	best := bestMatches{text: text}
	for n := range s.Nodes() {
		matchesID := isIDPrefix(text) && strings.HasPrefix(n.ID, text)
		if contains(n.Name, text) || matchesID {
			best.add(api.SearchResult{Kind: api.SearchNode, Name: n.Name, ID: n.ID, Status: string(n.Status)})
		}
	}
	return best.results
}

func searchInstances(p *api.Permissions, s *fsm.Snapshot, text string) []api.SearchResult {
	best := bestMatches{text: text}
	add := func(row model.AllocationRow, name string) {
		best.add(api.SearchResult{Kind: api.SearchInstance, Name: name, ID: s.Text().Format(row.ID), Job: row.Job,
			Status: row.Phase.String()})
	}
	if isIDPrefix(text) {
		for _, id := range view.MatchAllocations(p, s, text) {
			row, _ := s.Row(id)
			add(row, api.InstanceName(row.Job, row.Task, row.Slot))
		}
	}
	job, _, isName := strings.Cut(text, "[")
	if s.Job(job) == nil {
		job = job[:max(0, strings.LastIndex(job, "/"))] // as in shop/web[0]
	}
	if isName && p.Sees(job) {
		for row := range s.JobRows(job) {
			if name := api.InstanceName(row.Job, row.Task, row.Slot); strings.HasPrefix(name, text) {
				add(row, name)
			}
		}
	}
	return best.results
}

func searchRoutes(p *api.Permissions, s *fsm.Snapshot, text string) []api.SearchResult {
	if pasted, err := url.Parse(text); err == nil && pasted.Host != "" {
		text = pasted.Hostname()
	}
	best := bestMatches{text: text}
	for r := range s.Routes() {
		if contains(r.Pattern(), text) && p.Sees(r.Job) {
			best.add(api.SearchResult{Kind: api.SearchRoute, Name: r.Pattern(), Job: r.Job})
		}
	}
	return best.results
}

func searchSecrets(p *api.Permissions, s *fsm.Snapshot, text string) []api.SearchResult {
	best := bestMatches{text: text}
	for secret := range s.Secrets() {
		if contains(secret.Name, text) && p.Allows(api.CapSecretUse, api.NamespaceOf(secret.Name)) {
			best.add(api.SearchResult{Kind: api.SearchSecret, Name: secret.Name})
		}
	}
	return best.results
}

func contains(name, text string) bool { return strings.Contains(strings.ToLower(name), text) }

func isIDPrefix(text string) bool {
	return len(text) >= minSearchPrefix && strings.Trim(text, "0123456789abcdef") == ""
}

// bestMatches keeps the api.MaxSearchResults best results in order.
type bestMatches struct {
	text    string
	results []api.SearchResult
}

func (b *bestMatches) add(r api.SearchResult) {
	at, _ := slices.BinarySearchFunc(b.results, r, b.compare)
	b.results = slices.Insert(b.results, at, r)
	b.results = b.results[:min(len(b.results), api.MaxSearchResults)]
}

// compare ranks prefix matches first. Ties go to the shorter name, so that an exact match wins and a job comes before
// the jobs that it has launched.
func (b *bestMatches) compare(x, y api.SearchResult) int {
	position := func(name string) int {
		if strings.HasPrefix(strings.ToLower(name), b.text) || strings.HasPrefix(api.ShortName(name), b.text) {
			return 0
		}
		return 1
	}
	return cmp.Or(cmp.Compare(position(x.Name), position(y.Name)), cmp.Compare(len(x.Name), len(y.Name)),
		cmp.Compare(x.Name, y.Name))
}
