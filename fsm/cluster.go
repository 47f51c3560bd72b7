package fsm

import (
	"slices"

	"cube/api"
	"cube/internal/lib/model"
)

// InitCluster sets the cluster ID and keys. It is the first log entry in a new cluster and can only be applied once.
type InitCluster struct {
	ClusterID string
	Trust     *TrustState `json:",omitempty"`
}

func (b *InitCluster) apply(s *state, _ string) Result {
	if s.clusterID != "" {
		return refused(s.index, api.Errorf(api.CodeConflict, "cluster ID is already set to %s", s.clusterID))
	}
	if b.ClusterID == "" {
		return refused(s.index, api.Errorf(api.CodeInvalid, "cluster ID must not be empty"))
	}
	s.clusterID, s.text = b.ClusterID, model.NewIDText(b.ClusterID)
	s.replaceTrust(b.Trust)
	return s.done()
}

// RaiseEpoch is committed after an operator restores a snapshot. It starts a new epoch, which lets nodes detect the
// restore and prevents reuse of IDs issued after the snapshot was taken. It also evaluates all jobs.
//
// The Above field holds the epoch that was current before the restore. The new epoch is always higher, so restoring the
// same snapshot twice yields two different epochs.
type RaiseEpoch struct {
	Above    uint32              `json:",omitempty"`
	Bindings []api.VolumeBinding `json:",omitempty"` // volume bindings from before the restore
	BackedUp []BackedUpVolume    `json:",omitempty"` // like Bindings
	Replaced []string            `json:",omitempty"` // like Bindings; see Snapshot.ReplacedCopies
	Trust    *TrustState         `json:",omitempty"` // root CA and members to use after the restore
	// InPlace means that a running cluster goes back to a snapshot, and keeps its Ancestry. Otherwise, the servers that
	// the state comes from may still be running.
	InPlace  bool         `json:",omitempty"`
	Ancestry api.Ancestry `json:",omitempty"`
	// WriteLocks replaces those in the snapshot if InPlace is set.
	WriteLocks   []api.WriteLock   `json:",omitempty"`
	HostBindings []api.HostBinding `json:",omitempty"` // like Bindings
	// Grants, Tokens and Audit, if set, replace those in the snapshot.
	Grants *[]api.Grant   `json:",omitempty"`
	Tokens *[]StoredToken `json:",omitempty"`
	Audit  *AuditTail     `json:",omitempty"`
}

// apply starts a new epoch. It does not reset the ID counter, because the 8-digit short IDs shown to users omit
// the epoch and would otherwise repeat.
func (b *RaiseEpoch) apply(s *state, _ string) Result {
	s.epoch = max(s.epoch, b.Above) + 1
	if b.InPlace {
		s.ancestry = b.Ancestry
	} else {
		s.ancestry = append(slices.Clone(s.ancestry), s.time())
	}
	s.replaceTrust(b.Trust)
	if b.Grants != nil {
		s.replaceGrants(*b.Grants)
	}
	if b.Tokens != nil {
		s.replaceTokens(*b.Tokens)
	}
	if b.Audit != nil {
		s.audit = *b.Audit
	}
	s.lockAfterRestore(b)
	s.doubtNodes(b.Bindings)
	s.abandonMoves()
	for _, recent := range b.HostBindings {
		s.hostBindings.Set(recent)
	}
	s.keepBindings(b.Bindings, b.Replaced)
	s.doubtBackups(b.BackedUp)
	for _, j := range s.jobs.all() {
		current := j.current()
		switch {
		case current == nil:
		case current.IsRun() && s.finished(j.name): // A new evaluation would hide why it has failed.
			s.advanceRun(j)
		case !current.Stopped || s.counters(j.handle).live > 0:
			s.evaluate(j, api.CauseRestore, "", nil)
		}
	}
	return s.done()
}

// doubtNodes sets api.Node.Restored. Servers that were never rebuilt keep their bindings, so they only need it where an
// instance that they have forgotten may write to a shared directory, or to a copy that the snapshot doesn't know.
func (s *state) doubtNodes(recent []api.VolumeBinding) {
	hasNewCopy := map[string]bool{}
	for _, b := range recent {
		hasNewCopy[b.NodeID] = hasNewCopy[b.NodeID] || (s.controls(b.NodeID) && !s.intact(b))
	}
	for _, n := range s.nodes.rows.Items() {
		shares := len(n.node.SharedDirectories) > 0 || len(s.LockedBy(n.id)) > 0
		if len(s.ancestry) > 0 || shares || hasNewCopy[n.id] {
			n.node = new(*n.node)
			n.node.Restored = true
			s.putNode(n)
		}
	}
}
