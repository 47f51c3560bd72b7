package fsm

import (
	"slices"

	"cube/api"
	"cube/internal/model"
)

// InitCluster sets the cluster's ID, its keys and the range of its private network. It is the first log entry in a new
// cluster and can only be applied once.
type InitCluster struct {
	ClusterID string
	Trust     *TrustState         `json:",omitempty"`
	Network   api.NetworkSettings `json:",omitzero"`
}

func (b *InitCluster) apply(s *state, _ string) Result {
	if s.clusterID != "" {
		return refused(s.index, api.Errorf(api.CodeConflict, "cluster ID is already set to %s", s.clusterID))
	}
	if b.ClusterID == "" {
		return refused(s.index, api.Errorf(api.CodeInvalid, "cluster ID must not be empty"))
	}
	network, err := b.Network.Parse()
	if err != nil {
		return refused(s.index, err)
	}
	s.clusterID, s.text = b.ClusterID, model.NewIDText(b.ClusterID)
	s.replaceTrust(b.Trust)
	if b.Network.Range != "" {
		s.settings = &api.Settings{Network: b.Network}
		s.touch(WatchKey{Table: TableSettings})
		s.setNetwork(network)
	}
	return s.done()
}

// RaiseEpoch is committed when servers are rebuilt from a snapshot or from one survivor. It starts a new epoch, which
// lets nodes detect that and prevents reuse of the IDs that were issued since. It also begins the hold.
type RaiseEpoch struct {
	Above uint32      `json:",omitempty"` // the new epoch is higher
	Trust *TrustState `json:",omitempty"` // root CA and members to use after the restore
	// Tokens and Audit, if set, replace those in the snapshot.
	Tokens *[]StoredToken `json:",omitempty"`
	Audit  *AuditTail     `json:",omitempty"`
	// Stores, if set, replaces the backup stores in the snapshot's settings.
	Stores []api.BackupStore `json:",omitempty"`
}

// apply starts a new epoch. It does not reset the ID counter, because the 8-digit short IDs shown to users omit
// the epoch and would otherwise repeat.
func (b *RaiseEpoch) apply(s *state, _ string) Result {
	s.epoch = max(s.epoch, b.Above) + 1
	s.ancestry = append(slices.Clone(s.ancestry), s.time())
	s.replaceTrust(b.Trust)
	if b.Tokens != nil {
		s.replaceTokens(*b.Tokens)
	}
	if b.Audit != nil {
		s.audit = *b.Audit
	}
	if b.Stores != nil {
		s.replaceStores(b.Stores)
	}
	s.beginHold()
	s.lockAfterRestore()
	s.abandonMoves()
	s.unconfirmStandbys()
	s.markBackupsOutdated()
	for _, j := range s.jobs.all() {
		current := j.current()
		if current == nil {
			continue
		}
		switch {
		case current.IsRun() && s.finished(j.name):
			// Don't evaluate a finished run. A new evaluation would hide why the run failed.
			s.advanceRun(j)
		case !current.Stopped || s.counters(j.handle).live > 0:
			s.evaluate(j, api.CauseRestore, "", nil)
		}
	}
	return s.done()
}
