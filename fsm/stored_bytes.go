package fsm

import (
	"cmp"

	"cube/api"
	"cube/fsm/launch"
	"cube/fsm/rowtree"
)

// rowOverhead is charged for each job version, secret and image. It stands for the rows that come with them, such as
// evaluations and deployments, and bounds their number.
const rowOverhead = 2 << 10

const (
	// nameBytes is charged for a purged job or a deleted secret, whose row stays so that no version number is reused.
	nameBytes = 256
	// allocationBytes is charged for each allocation until it is reaped. A placement is never refused for it.
	allocationBytes = 128
)

// storedTable has the bytes that each namespace stores. It is derived from the jobs, allocations, secrets and images. A
// namespace that stores nothing has no row.
type storedTable struct{ rowtree.Tree[storedRow] }

type storedRow struct {
	namespace api.Root
	bytes     int64
}

func newStoredTable() storedTable {
	return storedTable{rowtree.New(func(a, b *storedRow) bool { return a.namespace < b.namespace })}
}

func (t storedTable) bytesOf(namespace api.Root) int64 {
	row, _ := t.Get(storedRow{namespace: namespace})
	return row.bytes
}

// add adds n, which may be negative, to a namespace's bytes.
func (t storedTable) add(namespace api.Root, n int64) {
	row := storedRow{namespace, t.bytesOf(namespace) + n}
	if row.bytes == 0 {
		t.Delete(row)
	} else {
		t.Set(row)
	}
}

func rowBytes(row any) int64 { return rowOverhead + api.StoredSize(row) }

func (j *job) bytes() (n int64) {
	if j == nil {
		return 0
	}
	for i := range j.versions {
		n += j.versions[i].bytes
	}
	return max(n, nameBytes)
}

func (c *Secret) bytes() int64 {
	switch {
	case c == nil || c.Last == 0:
		return 0
	case len(c.Versions) == 0:
		return nameBytes
	}
	return rowBytes(c)
}

func imageBytes(i *api.Image) int64 {
	if i == nil {
		return 0
	}
	return rowBytes(i)
}

// checkStored returns an error unless the namespace may store n more bytes.
func (t *tables) checkStored(namespace api.Root, n int64) error {
	return t.checkStoredWithin(namespace, n, t.storedLimit(namespace))
}

// checkStoredCopy is like checkStored, for a command that copies a version of the named job. Copies may exceed the
// limit by a quarter, so that a full namespace can still roll back, restart and launch its jobs.
func (t *tables) checkStoredCopy(job string, n int64) error {
	namespace := api.RootNamespaceOf(job)
	return t.checkStoredWithin(namespace, n, t.storedLimit(namespace)/4*5)
}

func (t *tables) checkStoredRun(parent *api.Job) error {
	return t.checkStoredCopy(parent.Name, rowOverhead+parent.SpecSize())
}

// checkRoomForResults refuses a dispatch if the namespace is over 90% full and the job keeps many finished runs. In a
// full namespace, the user could not even submit the job with a lower keep.
func (t *tables) checkRoomForResults(parent *api.Job) error {
	namespace := parent.RootNamespace()
	used, limit := t.stored.bytesOf(namespace), t.storedLimit(namespace)
	if used <= limit/10*9 || parent.Parameterized == nil {
		return nil
	}
	if cmp.Or(parent.Parameterized.Keep, api.DefaultKeep) <= launch.KeptChildren {
		return nil
	}
	if kept := t.jobs.launches.Count(parent.Name, launch.Finished); kept > launch.KeptChildren {
		return api.Errorf(api.CodeTooLarge, "namespace %[1]s stores %[2]s of %[3]s on the servers, including %[4]d finished runs of this job. Lower keep in its parameterized block, or raise the limit with 'cube namespace set %[1]s -stored'",
			namespace, api.FormatBytes(used), api.FormatBytes(limit), kept)
	}
	return nil
}

func (t *tables) storedLimit(namespace api.Root) int64 {
	row, _ := t.quotas.get(namespace)
	return row.Quota.StoredLimit(namespace)
}

func (t *tables) checkStoredWithin(namespace api.Root, n, limit int64) error {
	used := t.stored.bytesOf(namespace)
	if n <= 0 || used+n <= limit {
		return nil
	}
	return api.Errorf(api.CodeTooLarge, "namespace %[1]s stores %[2]s of %[3]s on the servers, and needs %[4]s more. Purge old jobs, delete unused secrets, or raise the limit with 'cube namespace set %[1]s -stored'",
		namespace, api.FormatBytes(used), api.FormatBytes(t.storedLimit(namespace)), api.FormatBytes(n))
}

// CheckStoredJobs returns a CodeTooLarge error if the jobs' namespaces have no room for the versions that a submission
// would add. The jobs' secrets must be pinned.
func (t *tables) CheckStoredJobs(jobs ...*api.Job) error {
	added := map[api.Root]int64{}
	for _, j := range jobs {
		if t.changesNothing(t.currentJob(j.Name), j, api.CauseRegister) {
			continue
		}
		added[j.RootNamespace()] += rowBytes(j)
		if err := t.checkStored(j.RootNamespace(), added[j.RootNamespace()]); err != nil {
			return err
		}
	}
	return nil
}

// checkStoredSecrets returns an error unless there is room for next, and for the job versions that roll it out.
func (t *tables) checkStoredSecrets(old, next []*Secret, users []*job) error {
	var n, created int64
	for i, c := range next {
		n += c.bytes() - old[i].bytes()
		if len(old[i].Versions) == 0 {
			created += c.bytes() - old[i].bytes()
		}
	}
	if err := t.checkStored(api.RootNamespaceOf(next[0].Name), created); err != nil {
		return err
	}
	for _, row := range users {
		if rotated(row.current(), next) != nil {
			n += row.versions[0].bytes
		}
	}
	return t.checkStoredCopy(next[0].Name, n) // A full namespace must be able to replace a leaked password.
}

// AlmostFullNamespaces returns the namespaces that store more than four fifths of their limit, sorted by name.
func (s *Snapshot) AlmostFullNamespaces() (found []*api.Namespace) {
	for _, row := range s.stored.Items() {
		if row.bytes > s.storedLimit(row.namespace)/5*4 {
			found = append(found, s.namespace(string(row.namespace)))
		}
	}
	return found
}

// countStored computes the table from scratch.
func (t *tables) countStored() storedTable {
	stored := newStoredTable()
	add := func(namespace api.Root, n int64) bool {
		stored.add(namespace, n)
		return true
	}
	records := make([]int64, len(t.names)) // by job
	t.allocations.rows.Scan(func(a allocation) bool { records[a.job] += allocationBytes; return true })
	t.jobs.rows.Scan(func(j *job) bool { return add(api.RootNamespaceOf(j.name), j.bytes()+records[j.handle]) })
	t.secrets.Scan(func(c *Secret) bool { return add(api.RootNamespaceOf(c.Name), c.bytes()) })
	t.images.Scan(func(i *api.Image) bool { return add(api.RootNamespace(i.Namespace), imageBytes(i)) })
	return stored
}
