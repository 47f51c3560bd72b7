// Package deployments follows the rollout of each new version, and lets users promote, pause or fail it. Package
// rollout judges its progress.
package deployments

import (
	"context"
	"strings"
	"time"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/replica"
	"cube/agent/server/security/access"
	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
)

// Service implements api.Deployments. It is safe for concurrent use.
type Service struct {
	replica *replica.Replica
	samples SampleReader
}

// New returns the service.
func New(r *replica.Replica, samples SampleReader) *Service {
	return &Service{replica: r, samples: samples}
}

// Lead advances the deployments.
func (s *Service) Lead(l *replica.Leadership) {
	deployer := &Loop{State: s.replica.LoopState("deployer"), ReadSamples: s.samples}
	l.Go(deployer.Run)
}

// View converts a deployment to its API representation, including current progress if it is active. It
// returns nil if d is nil.
func View(s *fsm.Snapshot, d *model.Deployment) *api.DeploymentView {
	if d == nil {
		return nil
	}
	v := d.View(s.Text(), wording.Reason)
	if job := s.Job(d.Job); d.Status.Active() && job != nil {
		now := Assess(s, d, time.Now())
		v.Tasks = now.Tasks
		if now.Step == model.StepSucceed && len(watchedTasks(s, d)) > 0 {
			now.Reason = reason.Join(now.Reason, reason.AwaitRequests.New())
		}
		v.Reason = wording.Reason(now.Reason)
		v.Deadline = now.Deadline
	}
	return v
}

// ListDeployments implements api.Deployments.
func (s *Service) ListDeployments(ctx context.Context, q api.Query) ([]*api.DeploymentView, api.ReadMeta, error) {
	p := api.PermissionsFrom(ctx)
	return replica.Read(ctx, s.replica, q, replica.Lookup[[]*api.DeploymentView]{
		Keys: replica.StaticKeys(fsm.WatchKey{Table: fsm.TableDeployments}, fsm.WatchKey{Table: fsm.TableAllocations}),
		Get: func(snapshot *fsm.Snapshot) ([]*api.DeploymentView, error) {
			out := []*api.DeploymentView{}
			snapshot.Deployments().Reverse(func(d *model.Deployment) bool {
				if strings.HasPrefix(d.Job, q.Prefix) && p.Sees(d.Job) {
					out = append(out, View(snapshot, d))
				}
				return true
			})
			return out, nil
		},
	})
}

// findDeployment looks up a deployment by ID, unique ID prefix or job name.
func findDeployment(p *api.Permissions, s *fsm.Snapshot, id string) (*model.Deployment, error) {
	if d := s.Deployments().Newest(id); d != nil && p.Sees(d.Job) {
		return d, nil
	}
	namespace, prefix := api.SplitName(id) // IDs look like job names, so the CLI adds a namespace to them too.
	var found []*model.Deployment
	s.Deployments().Reverse(func(d *model.Deployment) bool {
		if !strings.HasPrefix(s.Text().Format(d.ID), prefix) {
			return true
		}
		inNamespace := prefix == id || api.NamespaceOf(d.Job) == namespace
		if inNamespace && p.Sees(d.Job) {
			found = append(found, d)
		}
		return true
	})
	switch {
	case len(prefix) < 2 || len(found) == 0:
		return nil, api.Errorf(api.CodeNotFound, "no deployment matches %.80q (ID prefix or job name)", id)
	case len(found) > 1:
		return nil, api.Errorf(api.CodeAmbiguous, "%d deployments match %q: use a longer prefix", len(found), id)
	}
	return found[0], nil
}

// Deployment implements api.Deployments.
func (s *Service) Deployment(ctx context.Context, id string, q api.Query) (*api.DeploymentView, api.ReadMeta, error) {
	p := api.PermissionsFrom(ctx)
	return replica.Read(ctx, s.replica, q, replica.Lookup[*api.DeploymentView]{
		Keys: func(snapshot *fsm.Snapshot) ([]fsm.WatchKey, error) {
			d, err := findDeployment(p, snapshot, id)
			if err != nil {
				return nil, err
			}
			return []fsm.WatchKey{{Table: fsm.TableDeployments, Key: d.Job},
				{Table: fsm.TableJobAllocations, Key: d.Job}}, nil
		},
		Get: func(snapshot *fsm.Snapshot) (*api.DeploymentView, error) {
			d, err := findDeployment(p, snapshot, id)
			return View(snapshot, d), err
		},
	})
}

// ChangeDeployment implements api.Deployments.
func (s *Service) ChangeDeployment(ctx context.Context, id string, o api.DeploymentAction,
	w api.WriteMeta) (*api.DeploymentView, error) {
	p := api.PermissionsFrom(ctx)
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	if len(o.Reason) > api.MaxStatusMessage {
		return nil, api.Errorf(api.CodeTooLarge, "the reason must not exceed %d bytes, got %d",
			api.MaxStatusMessage, len(o.Reason))
	}
	d, err := findDeployment(p, s.replica.Snapshot(), id)
	if err != nil {
		return nil, err
	}
	if err := p.RequireFor(api.CapRun, d.Job); err != nil {
		return nil, err
	}
	if err := access.CheckJobTokens(p, s.replica.Snapshot(), d.Job); err != nil {
		return nil, err
	}
	w = auditlog.About(w, d.Job, auditlog.Fields("action", o.Action, "version", d.Version))
	command := &fsm.ChangeDeployment{ID: d.ID, DeploymentAction: o}
	if _, err := s.replica.Apply(command, replica.UserOrigin(w)); err != nil {
		return nil, err
	}
	snapshot := s.replica.Snapshot()
	d = snapshot.Deployments().Get(d.ID)
	if d == nil {
		return nil, api.Errorf(api.CodeConflict, "the deployment no longer exists")
	}
	return View(snapshot, d), nil
}
