package fsm

import (
	"cube/api"
	"cube/fsm/rowtree"
	"cube/internal/model"
)

// quotaRow holds a namespace's limits and a running total of its usage. Namespaces without limits have no row.
type quotaRow struct {
	Namespace api.Root
	api.QuotaStatus
}

// quotaTable allocates its tree lazily, so clusters without quotas pay no overhead.
type quotaTable struct{ rows rowtree.Dense[quotaRow] }

func (t quotaTable) copy() quotaTable {
	if t.rows == nil {
		return t
	}
	return quotaTable{t.rows.Copy()}
}

func (t quotaTable) get(namespace api.Root) (quotaRow, bool) {
	if t.rows == nil {
		return quotaRow{}, false
	}
	return t.rows.Get(quotaRow{Namespace: namespace})
}

func (t quotaTable) all() []quotaRow {
	if t.rows == nil {
		return nil
	}
	return t.rows.Items()
}

func (t *quotaTable) put(row quotaRow) {
	if t.rows == nil {
		t.rows = rowtree.NewDense(func(a, b quotaRow) bool { return a.Namespace < b.Namespace })
	}
	if row.Quota != (api.Quota{}) {
		t.rows.Set(row)
	} else {
		t.rows.Delete(row)
	}
}

// SetQuota updates a namespace's limits. See api.Namespaces.
type SetQuota struct {
	Namespace string
	Change    api.Quota
}

func (b *SetQuota) apply(s *state, _ string) Result {
	if err := api.CheckRootNamespace(b.Namespace); err != nil {
		return refused(s.index, err)
	}
	if err := b.Change.CheckChange(); err != nil {
		return refused(s.index, err)
	}
	status := s.namespace(b.Namespace).QuotaStatus
	status.Quota = status.Quota.With(b.Change)
	root := api.RootNamespace(b.Namespace)
	if err := s.checkParent(root, status.Quota); err != nil {
		return refused(s.index, err)
	}
	s.quotas.put(quotaRow{root, status})
	s.touch(WatchKey{Table: TableQuotas})
	s.resourcesFreed()
	return s.done()
}

// chargeQuota adds an allocation to its namespace's usage (by = 1) or removes it (by = -1).
func (s *state) chargeQuota(j *job, held api.Resources, by int64) {
	if row, ok := s.quotas.get(api.RootNamespaceOf(j.name)); ok {
		row.Used = row.Used.AddInstances(by, held)
		s.quotas.put(row)
	}
}

// checkQuota returns a rejection reason if the placement exceeds its namespace's quota.
func (s *state) checkQuota(j *job, p *model.Placement) api.Reason {
	row, ok := s.quotas.get(api.RootNamespaceOf(j.name))
	if !ok || row.Fits(p.Held) {
		return ""
	}
	if a, ok := s.allocations.get(p.Replaces); ok {
		old := model.AllocationRow{Phase: a.phase, Held: a.held, Version: uint64(a.version)}
		if n, _ := s.nodes.get(s.names[a.node]); old.IsMovedBy(p.Version, p.Held, n.node) {
			return ""
		}
	}
	return row.Shortfall(p.Held)
}

// Quota returns the limits and usage that apply to a namespace, or the zero value if there are no limits.
func (s *Snapshot) Quota(namespace api.Root) api.QuotaStatus {
	row, _ := s.quotas.get(namespace)
	return row.QuotaStatus
}

func (t quotaTable) persist(k *snapshotWriter) {
	for _, row := range t.all() {
		k.String(string(row.Namespace))
		k.json(row.Quota)
		k.row()
	}
}

func (s *state) restoreQuota(r *reader) {
	row := quotaRow{Namespace: api.RootNamespace(r.String())}
	r.json(&row.Quota)
	if r.Err == nil {
		s.quotas.put(row)
	}
}

// recountQuotas rebuilds the usage totals from the jobs' counters.
func (s *state) recountQuotas() {
	for _, row := range s.quotas.all() {
		row.Used = s.namespace(string(row.Namespace)).Used
		s.quotas.put(row)
	}
}
