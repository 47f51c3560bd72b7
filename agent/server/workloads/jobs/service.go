// Package jobs takes task files and changes to jobs, and answers questions about jobs, their versions and their
// instances.
package jobs

import (
	"context"
	"time"

	"cube/agent/server/core/audit"
	"cube/agent/server/core/dispatcher"
	"cube/agent/server/core/keyring"
	"cube/agent/server/core/replica"
	"cube/agent/server/images"
	"cube/agent/server/network/ingress"
	"cube/agent/server/network/refusals"
	"cube/agent/server/security/access"
	"cube/agent/server/security/secrets"
	"cube/agent/server/storage/volumebackup"
	"cube/agent/server/storage/volumes"
	"cube/agent/server/workloads/autoscale"
	"cube/agent/server/workloads/conflicts"
	"cube/agent/server/workloads/scheduling"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/sysmem"
)

// Service implements api.Jobs and the other interfaces about jobs, allocations and evaluations. It is safe for
// concurrent use.
type Service struct {
	replica    *replica.Replica
	keyring    *keyring.Service
	audit      *audit.Service
	dispatcher *dispatcher.Service
	scheduling *scheduling.Service
	ingress    *ingress.Service
	access     *access.Service
	volumes    *volumes.Service
	secrets    *secrets.Service
	autoscale  *autoscale.Service
	refusals   *refusals.Service
	backups    *volumebackup.Service
	images     *images.Service
	conflicts  *conflicts.Service

	problemsByJob ProblemSource
	ownProblems   ProblemSource
	failover      FailoverSource
	serverLoss    ServerLossSource
	memory        int64 // the machine's
}

// ProblemSource returns the entries of the cluster's list of problems that concern each job, worst first.
type ProblemSource func(context.Context, *fsm.Snapshot) (map[string][]api.Problem, error)

// TakeProblemsFrom must be called before the service is used. The list's owner is built later, as it needs all others.
func (s *Service) TakeProblemsFrom(all, own ProblemSource) { s.problemsByJob, s.ownProblems = all, own }

// ServerLossSource returns what would happen to the servers if the machines of the given nodes died.
type ServerLossSource func(context.Context, []*api.Node) api.ServerLoss

// TakeServerLossFrom is like TakeProblemsFrom.
func (s *Service) TakeServerLossFrom(source ServerLossSource) { s.serverLoss = source }

// FailoverSource is recovery.Service.
type FailoverSource interface {
	Missing(*fsm.Snapshot) string
	Forecast(s *fsm.Snapshot, node string, j *api.Job, now time.Time) *api.FailoverForecast
}

// TakeFailoverFrom is like TakeProblemsFrom.
func (s *Service) TakeFailoverFrom(source FailoverSource) { s.failover = source }

// New returns the service.
func New(r *replica.Replica, keyring *keyring.Service, audit *audit.Service, dispatcher *dispatcher.Service,
	scheduling *scheduling.Service, ingress *ingress.Service, access *access.Service, volumes *volumes.Service,
	secrets *secrets.Service, autoscale *autoscale.Service, refusals *refusals.Service,
	backups *volumebackup.Service, images *images.Service) *Service {
	return &Service{replica: r, keyring: keyring, audit: audit, dispatcher: dispatcher, scheduling: scheduling,
		ingress: ingress, access: access, volumes: volumes, secrets: secrets, autoscale: autoscale, refusals: refusals,
		backups: backups, images: images, conflicts: conflicts.New(dispatcher), memory: sysmem.Limit()}
}
