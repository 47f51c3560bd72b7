package server

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// JobVersions implements api.Jobs.
func (s *Server) JobVersions(ctx context.Context, name string, q api.Query) ([]*api.Job, api.ReadMeta, error) {
	return read(ctx, s, q, lookup[[]*api.Job]{
		keys: jobKeys(name, fsm.TableJobs),
		get: func(snapshot *fsm.Snapshot) ([]*api.Job, error) {
			versions := snapshot.Versions(name)
			if q.Limit > 0 {
				versions = pageOf(versions, q)
			}
			out := []*api.Job{}
			for _, j := range versions {
				out = append(out, jobView(j))
			}
			slices.SortFunc(out, func(a, b *api.Job) int { return compareIDs(api.ID(b.Version), api.ID(a.Version)) })
			return out, nil
		},
	})
}

// JobHistory implements api.History. It diffs the unredacted versions so that changes to secrets show up, but never
// includes their values.
func (s *Server) JobHistory(ctx context.Context, name string, q api.Query) ([]*api.Revision, api.ReadMeta, error) {
	return read(ctx, s, q, lookup[[]*api.Revision]{
		keys: jobKeys(name, fsm.TableJobs),
		get: func(snapshot *fsm.Snapshot) ([]*api.Revision, error) {
			out := []*api.Revision{}
			versions := snapshot.Versions(name)
			for i, j := range versions {
				r := &api.Revision{Job: jobView(j)}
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
func (s *Server) JobChanges(ctx context.Context, name string, q api.Query) (*api.ChangePage, api.ReadMeta, error) {
	return read(ctx, s, q, lookup[*api.ChangePage]{
		keys: jobKeys(name, fsm.TableJobs, fsm.TableDeployments),
		get: func(snapshot *fsm.Snapshot) (*api.ChangePage, error) {
			deployments := map[uint64]api.DeploymentStatus{}
			snapshot.Deployments().Each(func(d *api.Deployment) bool {
				if d.Job == name {
					deployments[d.Version] = d.Status
				}
				return true
			})
			versions := snapshot.Versions(name)
			page := &api.ChangePage{Versions: []api.VersionChange{}, Total: len(versions)}
			for i, j := range pageOf(versions, q) {
				c := api.VersionChange{Version: j.Version, SubmittedAt: j.SubmittedAt, SubmittedBy: j.SubmittedBy,
					Origin: wording.Reason(j.Provenance()), Stable: j.Stable, Stopped: j.Stopped, Tags: j.Tags,
					Scaled: jobView(j).Scaled, Deployment: deployments[j.Version]}
				if older := q.Offset + i + 1; older < len(versions) {
					c.Diff = api.DiffJobs(versions[older], j)
				}
				page.Versions = append(page.Versions, c)
			}
			return page, nil
		},
	})
}

// TagVersion implements api.History.
func (s *Server) TagVersion(_ context.Context, name string, r api.TagRequest, w api.WriteMeta) (*api.Job, error) {
	if err := validateVersionName("version", r.Version, r.Remove); err != nil {
		return nil, err
	}
	out, err := s.writeJobs(&fsm.TagVersion{Name: name, Version: r.Version, Tag: r.Tag, Remove: r.Remove}, w)
	if err != nil {
		return nil, err
	}
	j := s.machine.Snapshot().JobVersion(name, out.Jobs[0].Version)
	if j == nil {
		return nil, api.Errorf(api.CodeConflict, "job %.80q no longer exists", name)
	}
	return jobView(j), nil
}

// RevertJob implements api.History.
func (s *Server) RevertJob(ctx context.Context, name string, r api.RevertRequest,
	w api.WriteMeta) (*api.Registered, error) {
	if err := validateVersionName("To", r.To, true); err != nil {
		return nil, err
	}
	check := s.newHostCheck(ctx)
	if err := check.currentVersion(name); err != nil {
		return nil, err
	}
	snapshot := s.machine.Snapshot()
	if target := snapshot.RevertTarget(name, r.To); target != nil {
		if err := s.authorizePriority(check.permissions, target); err != nil {
			return nil, err
		}
		if err := checkNodeAccess(snapshot, target); err != nil {
			return nil, err
		}
		if err := checkNotAdopted(snapshot, target); err != nil {
			return nil, err
		}
		if err := s.refuseDiscard(ctx, snapshot, w, target); err != nil {
			return nil, err
		}
	}
	// The target is only resolved when the command is applied, so the command has to carry the restriction.
	revert := &fsm.RevertJob{Name: name, To: r.To, CheckIndex: r.CheckIndex, Forbidden: check.forbiddenVersions(name)}
	out, err := s.writeJobs(revert, w)
	if errors.As(err, new(*api.RouteError)) {
		return nil, explainRouteError(ctx, err)
	}
	if api.CodeOf(err) == api.CodeForbidden && len(revert.Forbidden) > 0 {
		err = fmt.Errorf("%w: %w", err, check.permissions.RequireFor(api.CapHost, name))
	}
	return out, err
}

// validateVersionName rejects invalid version names before they are written to the log.
func validateVersionName(field, text string, optional bool) error {
	if text == "" && !optional || len(text) > api.MaxNameLength {
		return api.Errorf(api.CodeInvalid, "invalid %s %.80q: use a number, a tag, %s or %s", field, text,
			api.VersionCurrent, api.VersionPrevious)
	}
	return nil
}
