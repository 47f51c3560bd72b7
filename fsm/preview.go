package fsm

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/fsm/volume"
)

// previewTable is copy-on-write. Its changes count as changes of TableQuotas.
type previewTable struct {
	Rows []api.Preview `json:",omitempty"` // sorted by namespace
	// NextVersion is where the jobs of a new preview start counting. A deleted preview leaves no rows, but nodes
	// remember a job by its name and version, so a number must never come back.
	NextVersion uint64 `json:",omitempty"`
}

func (t *previewTable) find(namespace string) (int, bool) {
	return slices.BinarySearchFunc(t.Rows, namespace, func(p api.Preview, namespace string) int {
		return cmp.Compare(p.Namespace, namespace)
	})
}

// Previews returns all previews, sorted by namespace. The caller must not modify the result.
func (t *tables) Previews() []api.Preview { return t.previews.Rows }

// Preview returns the preview that has the namespace, or nil.
func (t *tables) Preview(namespace string) *api.Preview {
	if i, ok := t.previews.find(namespace); ok {
		return new(t.previews.Rows[i])
	}
	return nil
}

func (s *state) putPreview(p api.Preview) {
	s.dropPreview(p.Namespace)
	i, _ := s.previews.find(p.Namespace)
	s.previews.Rows = slices.Insert(slices.Clip(s.previews.Rows), i, p)
}

func (s *state) dropPreview(namespace string) {
	if i, ok := s.previews.find(namespace); ok {
		s.previews.Rows = slices.Concat(s.previews.Rows[:i], s.previews.Rows[i+1:])
	}
	s.touch(WatchKey{Table: TableQuotas})
}

// previewsOf returns the namespaces of a parent's previews, in the order in which they expire.
func (t *tables) previewsOf(parent api.Root) (live, deleting []string) {
	byExpiry := func(a, b api.Preview) int { return a.Expires.Compare(b.Expires) }
	for _, p := range slices.SortedStableFunc(slices.Values(t.previews.Rows), byExpiry) {
		if api.RootNamespace(p.Namespace) != parent {
			continue
		}
		if p.Deleting {
			deleting = append(deleting, p.Namespace)
		} else {
			live = append(live, p.Namespace)
		}
	}
	return live, deleting
}

// rowsIn returns the rows of a namespace's jobs, including purged ones. The namespace must not be the default one.
func (t *tables) rowsIn(namespace string) (rows []*job) {
	t.jobs.rows.Ascend(namespace+":", func(j *job) bool {
		own := strings.HasPrefix(j.name, namespace+":")
		if own {
			rows = append(rows, j)
		}
		return own
	})
	return rows
}

// checkParent returns an error unless the namespace may have the preview settings in q.
func (t *tables) checkParent(namespace api.Root, q api.Quota) error {
	if (q.Previews == nil) != (q.PreviewDomain == "") {
		return api.Errorf(api.CodeInvalid, "previews need a number and a domain, as in 'cube namespace set %s -previews 10 -preview-domain pr.example.com'", namespace)
	}
	if q.Previews == nil {
		if all := slices.Concat(t.previewsOf(namespace)); len(all) > 0 {
			return api.Errorf(api.CodeConflict, "namespace %s still has previews (%s). Delete them first, or use -previews 0 to allow no new ones", namespace, brief.List(all, 5))
		}
		return nil
	}
	exists := func(j *job) bool { return j.current() != nil }
	if namespace == api.DefaultNamespace || slices.ContainsFunc(t.rowsIn(string(namespace)), exists) {
		return api.Errorf(api.CodeConflict, "every branch could read the secrets of the jobs in namespace %s: give the previews a namespace of their own, such as review", namespace)
	}
	for _, other := range t.quotas.all() {
		if other.Namespace != namespace && other.Quota.PreviewDomain == q.PreviewDomain {
			return api.Errorf(api.CodeConflict, "the previews of namespace %s already use %s, and two previews could get one host: choose another domain", other.Namespace, q.PreviewDomain)
		}
	}
	return nil
}

// CheckPreviews returns an error unless the rules for previews let jobs be submitted to the namespace.
func (t *tables) CheckPreviews(namespace string) error {
	parent := api.RootNamespace(namespace)
	row, _ := t.quotas.get(parent)
	limit, p := row.Quota.Previews, t.Preview(namespace)
	switch {
	case !api.IsPreview(namespace) && limit != nil:
		return api.Errorf(api.CodeConflict, "namespace %s is for previews: add -preview NAME, or choose another namespace", parent)
	case !api.IsPreview(namespace):
		return nil
	case limit == nil:
		return api.Errorf(api.CodeConflict, "namespace %[1]s allows no previews. If it has no jobs, an admin can run 'cube namespace set %[1]s -previews 10 -preview-domain pr.example.com'", parent)
	case p != nil && p.Deleting:
		return api.Errorf(api.CodeConflict, "preview %[1]s is being deleted: choose another name, or wait until 'cube namespace status %[1]s' no longer finds it", namespace)
	case p != nil:
		return nil
	case len(t.rowsIn(namespace)) > 0:
		return api.Errorf(api.CodeConflict, "namespace %s was not created as a preview: choose another name", namespace)
	}
	live, deleting := t.previewsOf(parent)
	switch {
	case int64(len(live)) >= *limit:
		return api.Errorf(api.CodeConflict, "namespace %[1]s has reached its limit of %[2]d previews (%[3]s). Delete one with 'cube namespace delete NAME', or ask an admin to run 'cube namespace set %[1]s -previews %[4]d'",
			parent, *limit, cmp.Or(brief.List(live, 20), "none"), len(live)+1)
	case len(deleting) >= api.MaxPreviews:
		// A node that is down can delay deletions. That only blocks new previews at this limit.
		return api.Errorf(api.CodeConflict, "too many previews wait for their deletion: see 'cube namespace status %s'", deleting[0])
	}
	return nil
}

// renewPreview creates a preview or moves its expiry, if the namespace is one.
func (s *state) renewPreview(namespace string) {
	if api.IsPreview(namespace) {
		s.putPreview(api.Preview{Namespace: namespace, Expires: s.time().Add(api.PreviewLifetime)})
	}
}

func (t *tables) firstVersion(job string) uint64 {
	if api.IsPreview(api.NamespaceOf(job)) {
		return max(1, t.previews.NextVersion)
	}
	return 1
}

// PreviewRemains is what is left of a preview.
type PreviewRemains struct {
	running, stopping, ended []string // jobs

	Volumes  []PreviewVolume
	WaitsFor []string // see api.PreviewStatus
}

// PreviewVolume is a volume that was created for a preview.
type PreviewVolume struct{ NodeID, Name string }

// HasJobs reports whether any job is left, and may still use the volumes.
func (r *PreviewRemains) HasJobs() bool { return len(r.running)+len(r.stopping)+len(r.ended) > 0 }

// Advances reports whether another DeletePreview would change something.
func (r *PreviewRemains) Advances() bool { return len(r.running)+len(r.ended) > 0 || r.empty() }

func (r *PreviewRemains) empty() bool { return !r.HasJobs() && len(r.Volumes)+len(r.WaitsFor) == 0 }

// PreviewRemains returns what is left of a preview. It scans the volumes of all nodes.
func (t *tables) PreviewRemains(namespace string) (r PreviewRemains) {
	nodes := map[string]bool{}
	for _, j := range t.rowsIn(namespace) {
		if j.current() == nil {
			continue
		}
		switch {
		case !j.current().Stopped:
			r.running = append(r.running, j.name)
		case t.removable(j.name):
			r.ended = append(r.ended, j.name)
		default:
			r.stopping = append(r.stopping, j.name)
			t.eachOfJob(j.handle, func(a allocation) bool {
				nodes[t.names[a.node]] = nodes[t.names[a.node]] || !t.confirmedGone(&a)
				return true
			})
		}
	}
	for _, b := range t.bindingsIn(namespace) {
		nodes[b.NodeID] = true // The node may have created the volume without reporting it.
	}
	for _, n := range t.nodes.rows.Items() {
		for _, v := range n.node.Volumes {
			if !v.IsConfigured() && slices.Equal(v.Namespaces, api.NamespaceList{namespace}) {
				r.Volumes = append(r.Volumes, PreviewVolume{n.id, v.Name})
				nodes[n.id] = true
			}
		}
		if nodes[n.id] && n.node.Status != api.NodeReady {
			r.WaitsFor = append(r.WaitsFor, n.node.Name)
		}
	}
	return r
}

// StrayPreviews returns the deleted previews that still have a volume, for example on a node that was down for days.
// possible is false if no namespace allows previews.
func (s *Snapshot) StrayPreviews() (found []api.Preview, possible bool) {
	if !slices.ContainsFunc(s.quotas.all(), func(row quotaRow) bool { return row.Quota.Previews != nil }) {
		return nil, false
	}
	for n := range s.Nodes() {
		for _, v := range n.Volumes {
			if v.IsConfigured() || len(v.Namespaces) != 1 {
				continue
			}
			if s.isStray(v.Namespaces[0]) {
				found = append(found, api.Preview{Namespace: v.Namespaces[0]})
			}
		}
	}
	return found, true
}

// PreviewsOn returns the sorted namespaces of the previews that have a volume or an allocation on the node. An
// allocation that has ended counts, because the node keeps its files.
func (s *Snapshot) PreviewsOn(n *api.Node) (namespaces []string) {
	for row := range s.NodeAllRows(n.ID) {
		namespaces = append(namespaces, api.NamespaceOf(row.Job))
	}
	for _, v := range n.Volumes {
		if !v.IsConfigured() && len(v.Namespaces) == 1 {
			namespaces = append(namespaces, v.Namespaces[0])
		}
	}
	namespaces = slices.DeleteFunc(namespaces, func(namespace string) bool { return !api.IsPreview(namespace) })
	slices.Sort(namespaces)
	return slices.Compact(namespaces)
}

func (t *tables) isStray(namespace string) bool {
	parent, _ := t.quotas.get(api.RootNamespace(namespace))
	if !api.IsPreview(namespace) || parent.Quota.Previews == nil {
		return false
	}
	return t.Preview(namespace) == nil && len(t.rowsIn(namespace)) == 0
}

func (t *tables) bindingsIn(namespace string) []api.VolumeBinding {
	return slices.DeleteFunc(t.AllVolumeBindings(), func(b api.VolumeBinding) bool {
		return api.NamespaceOf(b.Job) != namespace
	})
}

// DeletePreview takes the next step in deleting a preview: it stops the jobs, deletes those that have ended, and
// forgets the preview once its volumes are gone too. The leader deletes the volumes, and repeats the command.
type DeletePreview struct {
	Namespace string
	IfExpired bool `json:",omitempty"` // a submission may have renewed the preview in the meantime
	// FullNode keeps the empty preview until it expires, so that it can say why it is empty. See api.Preview.
	FullNode string `json:",omitempty"`
}

func (b *DeletePreview) apply(s *state, who string) Result {
	p := s.Preview(b.Namespace)
	if s.isStray(b.Namespace) && len(s.PreviewRemains(b.Namespace).Volumes) > 0 {
		p = &api.Preview{Namespace: b.Namespace}
	}
	switch {
	case p == nil && b.byLeader():
		return s.done()
	case p == nil && !s.isStray(b.Namespace):
		return refused(s.index, api.Errorf(api.CodeInvalid, "%.80q is not a preview: see 'cube namespace list'", b.Namespace))
	case p == nil:
		return refused(s.index, api.Errorf(api.CodeNotFound, "preview %.80q not found", b.Namespace))
	case b.IfExpired && !p.Deleting && p.Expires.After(s.time()):
		return s.done()
	}
	if begun := b.begin(*p, s.time()); begun != *p {
		s.putPreview(begun)
		p = &begun
	}
	left := s.PreviewRemains(b.Namespace)
	for _, name := range left.running {
		s.stopJob(&StopJob{Name: name, NoShutdownDelay: true}, who)
	}
	for _, name := range left.ended {
		if s.deleteAllocationsOf(s.jobs.get(name)) {
			s.purgeJob(name)
		}
	}
	if !left.empty() {
		return s.done()
	}
	s.forgetPreview(b.Namespace)
	if p.FullNode != "" {
		p.Deleting = false
		s.putPreview(*p)
	}
	return s.done()
}

// byLeader reports whether the leader deletes the preview, because it has expired or a node is full.
func (b *DeletePreview) byLeader() bool { return b.IfExpired || b.FullNode != "" }

// begin returns the row that the preview has while it is being deleted.
func (b *DeletePreview) begin(p api.Preview, now time.Time) api.Preview {
	overrulesEviction := !b.byLeader() && p.FullNode != ""
	if p.Deleting && !overrulesEviction {
		return p
	}
	if b.FullNode == "" {
		p.Expires = now
	}
	p.Deleting = true
	p.FullNode = b.FullNode
	return p
}

// forgetPreview deletes the rows that would otherwise outlive purged jobs.
func (s *state) forgetPreview(namespace string) {
	for _, j := range s.rowsIn(namespace) {
		s.previews.NextVersion = max(s.previews.NextVersion, j.next)
		s.forgetJob(j)
	}
	for _, b := range s.bindingsIn(namespace) {
		s.stepVolume(s.VolumeAt(b.NodeID, b.Volume), volume.Released{})
		s.noteCopies(b.NodeID)
	}
	for _, row := range s.addresses.freed.Items() {
		if api.NamespaceOf(row.Job) == namespace {
			s.addresses.delete(row.Offset)
		}
	}
	s.dropPreview(namespace)
	s.touch(WatchKey{Table: TableVolumes})
}

func (s *state) rewindPreviews() {
	for _, p := range s.previews.Rows {
		p.Expires = api.Earliest(p.Expires, s.time().Add(api.PreviewLifetime))
		s.putPreview(p)
	}
}

func (t *tables) persistPreviews(k *snapshotWriter) {
	if len(t.previews.Rows) > 0 || t.previews.NextVersion > 0 {
		k.json(t.previews)
		k.row()
	}
}
