package fsm

import (
	"cmp"
	"slices"

	"cube/api"
	"cube/fsm/rowtree"
)

// hostJob marks a root namespace as having host access. There is a row for each job of which a retained version
// reaches its node. The rows are derived from the jobs.
type hostJob struct{ namespace, job string }

func newHostJobs() rowtree.Tree[hostJob] {
	return rowtree.New(func(a, b *hostJob) bool {
		return cmp.Or(cmp.Compare(a.namespace, b.namespace), cmp.Compare(a.job, b.job)) < 0
	})
}

func hostJobNamed(name string) hostJob { return hostJob{string(api.RootNamespaceOf(name)), name} }

func (j *job) reachesHost() bool {
	return slices.ContainsFunc(j.versions, func(v version) bool { return v.reachesHost })
}

// indexHostAccess updates the job's row, and reports whether its namespace has gained or lost host access by that.
func (s *state) indexHostAccess(j *job) bool {
	row := hostJobNamed(j.name)
	reaches := j.reachesHost()
	_, listed := s.hostJobs.Get(row)
	if listed == reaches {
		return false
	}
	had := s.HasHostAccess(row.namespace)
	if reaches {
		s.hostJobs.Set(row)
	} else {
		s.hostJobs.Delete(row)
	}
	return had != s.HasHostAccess(row.namespace)
}

// firstHostNamespace returns the first namespace with host access that doesn't sort before from, or "".
func (t *tables) firstHostNamespace(from string) (namespace string) {
	t.hostJobs.Ascend(hostJob{namespace: from}, func(row hostJob) bool {
		namespace = row.namespace
		return false
	})
	return namespace
}

// HasHostAccess reports whether a root namespace has a job version that reaches its node.
func (t *tables) HasHostAccess(namespace string) bool {
	return t.firstHostNamespace(namespace) == namespace
}

// HostNamespaces returns the namespaces with host access, sorted. It takes one look-up for each. A change counts as a
// change of TableGrants.
func (t *tables) HostNamespaces() (names []string) {
	name := t.firstHostNamespace("")
	for name != "" {
		names = append(names, name)
		name = t.firstHostNamespace(name + "\x00") // the first string that sorts after name
	}
	return names
}

// hostJobsIn returns the jobs that give a namespace host access. A listed job stands for its runs too.
func (t *tables) hostJobsIn(namespace string) (names []string) {
	inside := func(row hostJob) bool { return row.namespace == namespace }
	for _, row := range t.hostJobs.While(hostJob{namespace: namespace}, inside) {
		parent := hostJobNamed(t.currentJob(row.job).Parent)
		if _, listed := t.hostJobs.Get(parent); !listed {
			names = append(names, row.job)
		}
	}
	return names
}

// mayStillReachHost reports whether an instance with host access could be running, even if it counts as lost. Its
// version must then be kept, so that the namespace stays marked.
func (t *tables) mayStillReachHost(j *job, a *allocation) bool {
	v := j.version(uint64(a.version))
	return v != nil && v.reachesHost && !t.confirmedGone(a)
}
