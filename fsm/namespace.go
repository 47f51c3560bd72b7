package fsm

import (
	"slices"
	"strings"

	"cube/api"
)

// Namespaces returns the sorted names of the default namespace and of all namespaces that have a job or a quota.
func (s *Snapshot) Namespaces() []string {
	names := []string{api.DefaultNamespace}
	for j := range s.Jobs() {
		if name := j.Namespace(); name != names[len(names)-1] {
			names = append(names, name)
		}
	}
	for _, row := range s.quotas.all() {
		names = append(names, row.Namespace)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Namespace returns a summary of the named namespace. It only reads job counters and does not scan allocations.
func (s *Snapshot) Namespace(name string) *api.Namespace { return s.namespace(name) }

func (t *tables) namespace(name string) *api.Namespace {
	n := &api.Namespace{Name: name}
	n.StoredBytes = t.stored.of(name)
	if row, ok := t.quotas.get(name); ok {
		n.Quota = row.Quota
	}
	prefix := api.QualifiedName(name, "")
	t.jobs.rows.Ascend(prefix, func(j *job) bool {
		if j.current() == nil || api.NamespaceOf(j.name) != name {
			return strings.HasPrefix(j.name, prefix)
		}
		sum := t.counters(j.handle)
		n.Jobs++
		n.Used = n.Used.Add(api.QuotaUsage{CPU: sum.cpu, Memory: sum.memory, Instances: int64(sum.live)})
		e := t.evaluations.get(sum.open)
		if e != nil && slices.ContainsFunc(e.Explanations, api.Explanation.OverQuota) {
			n.Blocked = append(n.Blocked, j.name)
		}
		return true
	})
	return n
}
