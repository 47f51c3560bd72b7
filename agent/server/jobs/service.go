// Package jobs takes task files and changes to jobs, and answers questions about jobs, their versions and their
// instances.
package jobs

import (
	"cube/agent/server/access"
	"cube/agent/server/audit"
	"cube/agent/server/autoscale"
	"cube/agent/server/conflicts"
	"cube/agent/server/dispatcher"
	"cube/agent/server/images"
	"cube/agent/server/ingress"
	"cube/agent/server/keyring"
	"cube/agent/server/refusals"
	"cube/agent/server/replica"
	"cube/agent/server/scheduling"
	"cube/agent/server/secrets"
	"cube/agent/server/volumebackup"
	"cube/agent/server/volumes"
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

	memory int64 // the machine's
}

// New returns the service.
func New(r *replica.Replica, keyring *keyring.Service, audit *audit.Service, dispatcher *dispatcher.Service,
	scheduling *scheduling.Service, ingress *ingress.Service, access *access.Service, volumes *volumes.Service,
	secrets *secrets.Service, autoscale *autoscale.Service, refusals *refusals.Service,
	backups *volumebackup.Service, images *images.Service) *Service {
	return &Service{replica: r, keyring: keyring, audit: audit, dispatcher: dispatcher, scheduling: scheduling,
		ingress: ingress, access: access, volumes: volumes, secrets: secrets, autoscale: autoscale, refusals: refusals,
		backups: backups, images: images, conflicts: conflicts.New(dispatcher), memory: sysmem.Limit()}
}
