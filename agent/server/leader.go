package server

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"

	"cube/agent/server/periodic"
	"cube/agent/server/replica"
	"cube/agent/server/retention"
	"cube/fsm"
)

// leader implements replica.Leader.
type leader struct{ *Server }

// Initialize creates the cluster's ID and keys if it is new, and starts a new epoch after a recovery.
func (s leader) Initialize(ctx context.Context) error {
	if err := s.clockService.ConfirmTime(ctx); err != nil {
		return err
	}
	origin := replica.LoopOrigin("lead")
	if s.core.Snapshot().ClusterID() == "" {
		trust, err := s.keyService.NewTrust(ctx)
		if err == nil {
			_, err = s.core.Apply(&fsm.InitCluster{ClusterID: newClusterID(), Trust: trust}, origin)
		}
		if err != nil {
			return fmt.Errorf("failed to initialize the cluster: %w", err)
		}
	}
	if s.core.FSMVersion() == 0 {
		// Set the FSM version right away so that a new cluster never applies entries with an outdated version.
		if err := s.peerService.TryRaiseFSMVersion(context.Background()); err != nil {
			return fmt.Errorf("failed to upgrade the FSM version: %w", err)
		}
	}
	if s.core.Raft().Recovered() {
		if _, err := s.core.Apply(&fsm.RaiseEpoch{Trust: s.snapshotService.TrustAfterRecovery()}, origin); err != nil {
			return fmt.Errorf("failed to start a new epoch after recovery: %w", err)
		}
		s.core.Raft().ClearRecovered()
	}
	s.memberService.RenewOwnCertificate()
	return nil
}

// Lead lets each subsystem attach its state and its loops.
func (s leader) Lead(l *replica.Leadership) error {
	if err := s.notifyService.Lead(l); err != nil {
		return err
	}
	s.dispatchService.Lead(l) // before those that use its directory
	s.peerService.Lead(l)
	s.clockService.Lead(l)
	s.keyService.Lead(l)
	s.schedulingService.Lead(l)
	s.imageService.Lead(l)
	s.ingressService.Lead(l)
	s.volumeService.Lead(l, s.volumeBackupService)
	s.memberService.Lead(l)
	s.backupService.Lead(l)
	s.volumeBackupService.Lead(l)
	s.nodeService.Lead(l)
	s.rebalanceService.Lead(l)
	s.autoscaleService.Lead(l)
	s.deploymentService.Lead(l)
	s.refusalService.Lead(l)
	s.routeHealthService.Lead(l)
	l.Go((&periodic.Loop{State: s.core.LoopState("launch")}).Run)
	l.Go((&retention.Loop{State: s.core.LoopState("retention")}).Run)
	return nil
}

func newClusterID() string {
	b := make([]byte, 16)
	rand.Read(b) // never fails
	return hex.EncodeToString(b)
}
