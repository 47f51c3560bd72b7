package volumebackup

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/internal/lib/stored"
)

// shadowPeriod is how long a volume that started empty must have had backups before "latest" prefers them to those of
// the data that it has replaced.
const shadowPeriod = 30 * 24 * time.Hour

// matchesVolume reports whether a name that the user gave may mean the volume.
func matchesVolume(name, namespace, volume string) bool {
	if in, short, qualified := strings.Cut(name, ":"); qualified {
		return in == namespace && matchesVolume(short, namespace, volume)
	}
	abbreviates := api.CheckName(name) == nil && strings.HasPrefix(volume, name+"_")
	return name == "" || name == volume || abbreviates
}

// resolve takes the sources or backups that match a name, and returns those of the one volume that it means.
func resolve[T interface{ fullName() string }](name string, matching []T) ([]T, error) {
	byName := map[string][]T{}
	for _, v := range matching {
		byName[v.fullName()] = append(byName[v.fullName()], v)
	}
	if len(byName) == 1 {
		return matching, nil
	}
	if exact, ok := byName[api.CanonicalName(name)]; ok {
		return exact, nil
	}
	own := slices.DeleteFunc(slices.Collect(maps.Keys(byName)),
		func(full string) bool { return api.NamespaceOf(full) != api.NamespaceOf(name) })
	if name != "" && len(own) == 1 {
		return byName[own[0]], nil
	}
	return nil, api.Errorf(api.CodeAmbiguous, "%.80q matches several volumes: choose from %s", name,
		brief.List(slices.Sorted(maps.Keys(byName)), 5))
}

func matchesInstance(selector, instance string) bool {
	return selector == "" || selector == instance || selector == api.ShortName(instance)
}

// ofInstance returns the backups of the selected instance. If it has none, its task may have been renamed, so those of
// the same job and slot count.
func ofInstance(backups []*manifest, selector string) []*manifest {
	if own := where(backups, func(m *manifest) bool { return matchesInstance(selector, m.Instance) }); len(own) > 0 {
		return own
	}
	name, slot, _ := strings.Cut(selector, "[")
	job, _, _ := strings.Cut(name, "/")
	return where(backups, func(m *manifest) bool {
		return matchesInstance(job, m.Job) && slot == fmt.Sprint(m.Slot, "]")
	})
}

// found is what all stores have for a name.
type found struct {
	name    string
	backups []*manifest // newest first
	errors  []api.BackupError
	// onlyPast ends the log of the latest backup where this cluster was restored, if other servers have continued it.
	onlyPast bool
}

// find returns the backups that the caller sees.
func (s *Service) find(ctx context.Context, stores []store, name, instance string) (found, error) {
	p := api.PermissionsFrom(ctx)
	listings, errs := make([]listing, len(stores)), make([]error, len(stores))
	err := inPool(ctx, &s.listings, p.Who, func() error {
		var all sync.WaitGroup
		for i, store := range stores {
			all.Go(func() {
				listings[i], errs[i] = store.list(ctx, "", func(namespace, volume string) bool {
					return matchesVolume(name, namespace, volume) && p.Allows(api.CapRead, namespace)
				})
			})
		}
		all.Wait()
		return context.Cause(ctx)
	})
	f := found{name: name, errors: []api.BackupError{}}
	for i, l := range listings {
		if l.tooOld && len(l.backups) == 0 {
			errs[i] = failure("its backups were %w", stored.ErrTooOld)
		}
		if len(l.invalid) > 0 {
			errs[i] = fmt.Errorf("%s is damaged or forged: check who can write to the store, and delete the file",
				l.invalid[0])
		}
		if errs[i] != nil {
			f.errors = append(f.errors,
				api.BackupError{To: stores[i].nameFor(p), Message: errorFor(p, errs[i]).Error()})
		}
		for _, m := range l.backups {
			m.To = stores[i].nameFor(p)
		}
		f.backups = append(f.backups, l.backups...)
	}
	arrange(f.backups)
	if len(ofInstance(f.backups, instance)) == 0 { // The volume may have been handed over since its last backup.
		for _, m := range f.backups {
			m.Job = forPresentOwner(s.replica.Snapshot(), m).Job
		}
	}
	f.backups = ofInstance(f.backups, instance)
	return f, err
}

// arrange sorts the listings of several stores by time. It names the backups of each lineage after the instance that
// had the data last, which covers renamed tasks and jobs, and marks those of an instance's earlier data.
func arrange(backups []*manifest) {
	type key struct {
		volume  string
		group   string // a store, a lineage or an instance, depending on the map
		foreign bool   // Another cluster's backups say nothing about ours.
	}
	// A backup from a clock that was ahead must not stay the latest, so none counts as newer than its successor.
	order, successor := map[*manifest]time.Time{}, map[key]time.Time{}
	for _, m := range backups {
		k := key{m.fullName(), m.To, m.Foreign}
		successor[k] = api.Earliest(successor[k], m.Time)
		order[m] = successor[k]
	}
	slices.SortStableFunc(backups, func(a, b *manifest) int { return order[b].Compare(order[a]) })

	owners, lineages := map[key]*manifest{}, map[key]string{}
	for _, m := range backups {
		k := key{m.fullName(), m.Lineage, m.Foreign}
		owners[k] = cmp.Or(owners[k], m)
		owner := owners[k]
		m.Job, m.Task, m.Slot = owner.Job, owner.Task, owner.Slot
		m.Instance = owner.Instance
		k = key{m.fullName(), m.Instance, m.Foreign}
		lineages[k] = cmp.Or(lineages[k], m.Lineage)
		m.Earlier = m.Lineage != lineages[k]
	}
}

// storeError returns the error of the first store that failed.
func (f found) storeError() error {
	if len(f.errors) == 0 {
		return nil
	}
	return api.Errorf(api.CodeConflict, "failed to read %s: %s", f.errors[0].To, f.errors[0].Message)
}

// selected returns the backups of the one volume that the name means, or only the one with the given ID.
func (f found) selected(id string) ([]*manifest, error) {
	backups := where(f.backups, func(m *manifest) bool { return id == "latest" || strings.HasPrefix(m.ID, id) })
	switch {
	case len(f.backups) == 0:
		return nil, cmp.Or[error](f.storeError(), api.Errorf(api.CodeNotFound,
			"no backups of volume %.80q found: see 'cube volume backup list'. On new servers, first restore the cluster with its recovery key", f.name))
	case len(backups) == 0:
		return nil, cmp.Or[error](f.storeError(), api.Errorf(api.CodeNotFound,
			"volume %[1]s has no backup %.80[2]q: see 'cube volume backup list %[1]s'", f.name, id))
	}
	backups, err := resolve(f.name, backups)
	switch {
	case err != nil:
		return nil, err
	case id == "":
		return backups, nil
	case id == "latest":
		return f.latest(backups)
	case slices.ContainsFunc(backups, func(m *manifest) bool { return m.ID != backups[0].ID }):
		return nil, api.Errorf(api.CodeAmbiguous, "%d backups start with %q: give more of the ID", len(backups), id)
	}
	return backups[:1], nil
}

// latest returns the newest of a volume's backups from this cluster's past.
func (f found) latest(backups []*manifest) ([]*manifest, error) {
	past := where(backups, func(m *manifest) bool { return !m.Foreign })
	if len(past) == 0 {
		return nil, api.Errorf(api.CodeAmbiguous, "only another cluster has backups of volume %s, so give an ID instead of latest, such as %s", f.name, f.suggest(backups[0]))
	}
	for _, m := range backups[:slices.Index(backups, past[0])] {
		if m.mayContinue(past[0]) {
			return nil, api.Errorf(api.CodeAmbiguous, "another cluster has a newer backup of volume %s, so give an ID instead of latest: %s is from this cluster's past, and %s from the other", f.name, f.suggest(past[0]), f.suggest(m))
		}
	}
	if i := slices.IndexFunc(past, func(m *manifest) bool { return !m.AfterStop && !m.Earlier }); i >= 0 {
		past[0].whileRunning = past[i]
	}
	return past[:1], f.checkLatest(past)
}

// mayContinue reports whether the foreign backup m may continue the data of last, the newest backup from this
// cluster's past. The user of a restored cluster may then want m. It returns false if m comes from a copy of the
// cluster that had already split off when last was made.
func (m *manifest) mayContinue(last *manifest) bool {
	cluster := m.repository.ancestry
	if last.fromThisCluster() || cluster.ForkedAt(m.Ancestry).IsZero() {
		return false
	}
	forked := m.Ancestry.ForkedAt(cluster)
	return forked.IsZero() || forked.After(last.Time)
}

// checkLatest returns an error unless the newest of a volume's backups is surely the one that the user means.
func (f found) checkLatest(backups []*manifest) error {
	newest := backups[0]
	if err := f.storeError(); err != nil {
		return fmt.Errorf("cannot tell which backup is the latest, so give an ID such as %s: %w", f.suggest(newest), err)
	}
	for _, m := range backups {
		if m.Instance != newest.Instance {
			return f.severalInstances(newest, m)
		}
	}
	intact := where(backups, func(m *manifest) bool { return !m.Damaged && !m.Earlier && m.To != newest.To })
	if newest.Damaged && len(intact) > 0 {
		return api.Errorf(api.CodeAmbiguous, "the latest backup %s may be damaged, so give an ID: %s has %s", newest,
			intact[0].To, f.suggest(intact[0]))
	}
	if newest.Restore != "" || newest.Time.Sub(newest.Since) > shadowPeriod { // The user has settled on this data.
		return nil
	}
	if i := slices.IndexFunc(backups, func(m *manifest) bool { return m.Earlier }); i >= 0 {
		return api.Errorf(api.CodeAmbiguous, "volume %s was released or recreated, so give an ID instead of latest: %s has the earlier data, and %s has the new data", f.name, f.suggest(backups[i]), f.suggest(newest))
	}
	return nil
}

func (f found) severalInstances(a, b *manifest) error {
	return api.Errorf(api.CodeAmbiguous, "volume %s has backups of %s and %s: use -instance to select one", f.name,
		a.Instance, b.Instance)
}

// authorize checks that the caller has the capability for all backups.
func authorize(p *api.Permissions, c api.Capability, backups []*manifest) error {
	for _, m := range backups {
		if err := authorizeJob(p, c, m.Job, m.Host); err != nil {
			return err
		}
	}
	return nil
}

func authorizeJob(p *api.Permissions, c api.Capability, job string, onHost bool) error {
	if err := p.RequireFor(c, job); err != nil || !onHost {
		return err
	}
	if err := p.RequireFor(api.CapHost, job); err != nil {
		return fmt.Errorf("job %q uses a node's own files: %w", job, err)
	}
	return nil
}

// beginFor is like begin, but first checks the capability in the name's namespace, if it has one. A caller who lacks a
// role then learns which one, and not that the volume has no backups.
func (s *Service) beginFor(ctx context.Context, c api.Capability,
	name string) (_ context.Context, _ []store, end func(), _ error) {
	if strings.Contains(name, ":") {
		if err := api.PermissionsFrom(ctx).RequireFor(c, name); err != nil {
			return nil, nil, nil, err
		}
	}
	return s.begin(ctx)
}

// findFor returns at least one backup, and checks that the caller has the capability for them.
func (s *Service) findFor(ctx context.Context, stores []store, c api.Capability, name string,
	of api.VolumeBackupSelector) (found, error) {
	f, err := s.find(ctx, stores, name, of.Instance)
	if err != nil {
		return f, err
	}
	f.backups, err = f.selected(of.Backup)
	if err != nil {
		return f, err
	}
	return f, authorize(api.PermissionsFrom(ctx), c, f.backups)
}

// newestOfEachRepository returns one backup for each repository.
func newestOfEachRepository(backups []*manifest) (out []*manifest) {
	for _, m := range backups {
		if !slices.ContainsFunc(out, m.repository.holds) {
			out = append(out, m)
		}
	}
	return out
}
