package server

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"

	"cube/agent/server/core/replica"
	"cube/agent/server/workloads/periodic"
	"cube/agent/server/workloads/retention"
	"cube/api"
	"cube/fsm"
)

// leader implements replica.Leader.
type leader struct{ *Server }

// Initialize creates the cluster's ID, keys and range if it is new, and starts a new epoch after a recovery.
func (s leader) Initialize(ctx context.Context) error {
	if err := s.Clock.ConfirmTime(ctx); err != nil {
		return err
	}
	origin := replica.LoopOrigin("lead")
	if s.Replica.Snapshot().ClusterID() == "" {
		if err := s.createCluster(ctx, origin); err != nil {
			return fmt.Errorf("failed to initialize the cluster: %w", err)
		}
	}
	if s.Replica.FSMVersion() == 0 {
		// Set the FSM version right away so that a new cluster never applies entries with an outdated version.
		if err := s.Peers.TryRaiseFSMVersion(context.Background()); err != nil {
			return fmt.Errorf("failed to upgrade the FSM version: %w", err)
		}
	}
	if s.Replica.Raft().Recovered() {
		if _, err := s.Replica.Apply(&fsm.RaiseEpoch{Trust: s.Snapshots.TrustAfterRecovery()}, origin); err != nil {
			return fmt.Errorf("failed to start a new epoch after recovery: %w", err)
		}
		s.Replica.Raft().ClearRecovered()
	}
	s.Membership.RenewOwnCertificate()
	return nil
}

func (s leader) createCluster(ctx context.Context, origin replica.Origin) error {
	trust, err := s.Keyring.NewTrust(ctx)
	if err != nil {
		return err
	}
	network := api.NetworkSettings{Range: s.Membership.ChooseRange().String()}
	_, err = s.Replica.Apply(&fsm.InitCluster{ClusterID: newClusterID(), Trust: trust, Network: network}, origin)
	return err
}

// Lead lets each subsystem attach its state and its loops.
func (s leader) Lead(l *replica.Leadership) error {
	s.Notify.Lead(l)
	s.Dispatcher.Lead(l) // before those that use its directory
	s.Peers.Lead(l)
	s.Clock.Lead(l)
	s.Keyring.Lead(l)
	s.Scheduling.Lead(l)
	s.Images.Lead(l)
	s.Ingress.Lead(l)
	s.Volumes.Lead(l, s.VolumeBackups, s.Standbys.Promote)
	s.Membership.Lead(l)
	s.Snapshots.Lead(l)
	s.Backups.Lead(l)
	s.VolumeBackups.Lead(l)
	s.Leases.Lead(l)
	s.Recovery.Lead(l)
	s.Standbys.Lead(l)
	s.Nodes.Lead(l)
	s.Rebalance.Lead(l)
	s.Autoscale.Lead(l)
	s.Deployments.Lead(l)
	s.Previews.Lead(l)
	s.Refusals.Lead(l)
	s.RouteHealth.Lead(l)
	s.EdgeDNS.Lead(l)
	s.Status.Lead(l)
	l.Go((&periodic.Loop{State: s.Replica.LoopState("launch")}).Run)
	l.Go((&retention.Loop{State: s.Replica.LoopState("retention")}).Run)
	return nil
}

func newClusterID() string {
	b := make([]byte, 16)
	rand.Read(b) // never fails
	return hex.EncodeToString(b)
}
