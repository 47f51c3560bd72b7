package jobs

import (
	"cmp"
	"context"
	"slices"

	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
)

// JobVersions implements api.Jobs.
func (s *Service) JobVersions(ctx context.Context, name string, q api.Query) ([]*api.Job, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, q, replica.Lookup[[]*api.Job]{
		Keys: view.JobKeys(name, fsm.TableJobs),
		Get: func(snapshot *fsm.Snapshot) ([]*api.Job, error) {
			versions := snapshot.Versions(name)
			if q.Limit > 0 {
				versions = view.PageOf(versions, q)
			}
			out := []*api.Job{}
			for _, j := range versions {
				out = append(out, view.Job(j))
			}
			slices.SortFunc(out, func(a, b *api.Job) int { return cmp.Compare(b.Version, a.Version) })
			return out, nil
		},
	})
}

// JobHistory implements api.History. It diffs the unredacted versions so that changes to secrets show up, but never
// includes their values.
func (s *Service) JobHistory(ctx context.Context, name string, q api.Query) ([]*api.Revision, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, q, replica.Lookup[[]*api.Revision]{
		Keys: historyKeys(name, fsm.TableJobs),
		Get: func(snapshot *fsm.Snapshot) ([]*api.Revision, error) {
			release, err := s.scheduling.AcquireCPU(ctx) // The diffs of large jobs are costly.
			if err != nil {
				return nil, err
			}
			defer release()
			out := []*api.Revision{}
			versions := snapshot.Versions(name)
			for i, j := range versions {
				r := &api.Revision{Job: view.Job(j), ImageRemoved: snapshot.LacksImage(j)}
				if i+1 < len(versions) {
					r.Diff = api.DiffJobs(versions[i+1], j)
				}
				out = append(out, r)
			}
			return out, nil
		},
	})
}

// JobChanges implements api.JobBrowser.
func (s *Service) JobChanges(ctx context.Context, name string, q api.Query) (*api.ChangePage, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, q, replica.Lookup[*api.ChangePage]{
		Keys: historyKeys(name, fsm.TableJobs, fsm.TableDeployments),
		Get: func(snapshot *fsm.Snapshot) (*api.ChangePage, error) {
			release, err := s.scheduling.AcquireCPU(ctx) // as in JobHistory
			if err != nil {
				return nil, err
			}
			defer release()
			deployments := map[uint64]api.DeploymentStatus{}
			snapshot.Deployments().Each(func(d *model.Deployment) bool {
				if d.Job == name {
					deployments[d.Version] = d.Status
				}
				return true
			})
			versions := snapshot.Versions(name)
			page := &api.ChangePage{Versions: []api.VersionChange{}, Total: len(versions)}
			for i, j := range view.PageOf(versions, q) {
				c := api.VersionChange{Version: j.Version, SubmittedAt: j.SubmittedAt, SubmittedBy: j.SubmittedBy,
					Origin: wording.Reason(j.Provenance()), Stable: j.Stable, Stopped: j.Stopped, Tags: j.Tags,
					Scaled: view.Job(j).Scaled, Deployment: deployments[j.Version],
					ImageRemoved: snapshot.LacksImage(j), Commit: j.Commit()}
				if older := q.Offset + i + 1; older < len(versions) {
					c.Diff = api.DiffJobs(versions[older], j)
					nameCommits(c.Diff, versions[older], j)
				}
				page.Versions = append(page.Versions, c)
			}
			return page, nil
		},
	})
}

// nameCommits replaces the digests of built images in a diff with their commits, unless both have the same commit.
func nameCommits(d *api.Diff, before, after *api.Job) {
	for _, task := range d.Blocks {
		was, is := wording.BuiltFrom(before, task.Name), wording.BuiltFrom(after, task.Name)
		if task.Block != "task" || was == is {
			continue
		}
		for i, f := range task.Fields {
			if f.Name == "image" {
				task.Fields[i].Old, task.Fields[i].New = cmp.Or(was, f.Old), cmp.Or(is, f.New)
			}
		}
	}
}

// historyKeys also watches the images, because a version's image can be removed.
func historyKeys(job string, tables ...fsm.Table) func(*fsm.Snapshot) ([]fsm.WatchKey, error) {
	return func(snapshot *fsm.Snapshot) ([]fsm.WatchKey, error) {
		keys, err := view.JobKeys(job, tables...)(snapshot)
		return append(slices.Clip(keys), fsm.WatchKey{Table: fsm.TableImages}), err
	}
}

// TagVersion implements api.History.
func (s *Service) TagVersion(_ context.Context, name string, r api.TagRequest, w api.WriteMeta) (*api.Job, error) {
	if err := validateVersionName("version", r.Version, r.Remove); err != nil {
		return nil, err
	}
	out, err := s.replica.WriteJobs(&fsm.TagVersion{Name: name, Version: r.Version, Tag: r.Tag, Remove: r.Remove}, w)
	if err != nil {
		return nil, err
	}
	j := s.replica.Snapshot().JobVersion(name, out.Jobs[0].Version)
	if j == nil {
		return nil, api.Errorf(api.CodeConflict, "job %.80q no longer exists", name)
	}
	return view.Job(j), nil
}

// validateVersionName rejects invalid version names before they are written to the log.
func validateVersionName(field, text string, optional bool) error {
	missing := text == "" && !optional
	if missing || len(text) > api.MaxNameLength {
		return api.Errorf(api.CodeInvalid, "invalid %s %.80q: use a number, a tag, %s or %s", field, text,
			api.VersionCurrent, api.VersionPrevious)
	}
	return nil
}
