package fsm

import "cube/api"

// RaiseEpoch is committed after an operator restores a snapshot. It starts a new epoch, which lets nodes detect the
// restore and prevents reuse of IDs issued after the snapshot was taken. It also evaluates all jobs.
//
// The Above field holds the epoch that was current before the restore. The new epoch is always higher, so restoring the
// same snapshot twice yields two different epochs.
type RaiseEpoch struct {
	Above    uint32              `json:",omitempty"`
	Bindings []api.VolumeBinding `json:",omitempty"` // volume bindings from before the restore
	Trust    *TrustState         `json:",omitempty"` // root CA and members to use after the restore
	// Grants, Tokens and Audit, if set, replace those in the snapshot.
	Grants *[]api.Grant   `json:",omitempty"`
	Tokens *[]StoredToken `json:",omitempty"`
	Audit  *AuditTail     `json:",omitempty"`
}

// apply starts a new epoch. It does not reset the ID counter, because the 8-digit short IDs shown to users omit
// the epoch and would otherwise repeat.
func (b *RaiseEpoch) apply(s *state, _ string) Result {
	s.epoch = max(s.epoch, b.Above) + 1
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
	s.abandonMoves()
	s.keepBindings(b.Bindings)
	for _, j := range s.jobs.all() {
		current := j.current()
		if current == nil || current.Stopped && s.counters(j.handle).live == 0 {
			continue
		}
		s.evaluate(j, api.CauseRestore, "", nil)
	}
	return s.done()
}
