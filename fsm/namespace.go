package fsm

import (
	"slices"
	"strings"

	"cube/api"
	"cube/internal/model"
)

// Namespaces returns the sorted names of the default namespace and of all namespaces that have a job or a quota, or
// are a preview.
func (s *Snapshot) Namespaces() []string {
	names := []string{api.DefaultNamespace}
	for j := range s.Jobs() {
		if name := j.Namespace(); name != names[len(names)-1] {
			names = append(names, name)
		}
	}
	for _, row := range s.quotas.all() {
		names = append(names, string(row.Namespace))
	}
	for _, p := range s.Previews() {
		names = append(names, p.Namespace)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Namespace returns a summary of the named namespace. It only reads job counters and does not scan allocations.
func (s *Snapshot) Namespace(name string) *api.Namespace { return s.namespace(name) }

func (t *tables) namespace(name string) *api.Namespace {
	n := &api.Namespace{Name: name, HostJobs: t.hostJobsIn(name)}
	if root := api.RootNamespace(name); !api.IsPreview(name) {
		row, _ := t.quotas.get(root)
		n.StoredBytes = t.stored.bytesOf(root)
		n.Quota = row.Quota
	}
	if p := t.Preview(name); p != nil {
		n.Preview = (&api.PreviewStatus{Preview: *p})
		if p.Deleting {
			n.Preview.WaitsFor = t.PreviewRemains(name).WaitsFor
		}
	}
	prefix := jobPrefix(name)
	t.jobs.rows.Ascend(prefix, func(j *job) bool {
		inside := api.NamespaceOf(j.name) == name || string(api.RootNamespaceOf(j.name)) == name
		if j.current() == nil || !inside {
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

// jobPrefix returns how the names of the jobs in a namespace and its previews begin. Other names may begin so too.
func jobPrefix(namespace string) string {
	return strings.TrimSuffix(api.QualifiedName(namespace, ""), ":")
}

// Reserved returns what a root namespace's instances hold. It only scans the allocations of jobs that use devices.
func (s *Snapshot) Reserved(namespace api.Root) model.Reserved {
	r := model.Reserved{Devices: map[string]int64{}}
	prefix := jobPrefix(string(namespace))
	s.jobs.rows.Ascend(prefix, func(j *job) bool {
		if api.RootNamespaceOf(j.name) != namespace {
			return strings.HasPrefix(j.name, prefix)
		}
		sum := s.counters(j.handle)
		r.Resources = r.Resources.Add(api.Resources{CPU: sum.cpu, Memory: sum.memory, Disk: sum.disk})
		if sum.live == 0 || !j.usesDevices() {
			return true
		}
		s.eachOfJob(j.handle, func(a allocation) bool {
			if a.live() {
				for _, c := range s.claimsOf(a.id) {
					r.Devices[s.names[c.kind]] += int64(c.share)
				}
			}
			return true
		})
		return true
	})
	return r
}

func (j *job) usesDevices() bool {
	for _, v := range j.versions {
		if slices.ContainsFunc(v.job.Tasks, func(t *api.Task) bool { return len(t.Devices) > 0 }) {
			return true
		}
	}
	return false
}
