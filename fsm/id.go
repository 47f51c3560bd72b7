package fsm

import (
	"fmt"
	"slices"
	"strings"

	"cube/api"
)

// InitCluster sets the cluster ID and keys. It is the first log entry in a new cluster and can only be applied once.
type InitCluster struct {
	ClusterID string
	Trust     *TrustState `json:",omitempty"`
}

func (*InitCluster) kind() Kind { return kindInitCluster }

func (s *state) initCluster(b *InitCluster) Result {
	if s.clusterID != "" {
		return refused(s.index, api.Errorf(api.CodeConflict, "cluster ID is already set to %s", s.clusterID))
	}
	if b.ClusterID == "" {
		return refused(s.index, api.Errorf(api.CodeInvalid, "cluster ID must not be empty"))
	}
	s.clusterID, s.text = b.ClusterID, api.NewIDText(b.ClusterID)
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
	Trust    *TrustState         `json:",omitempty"` // root CA and members to use after the restore
	// Grants, Tokens and Audit, if set, replace those in the snapshot.
	Grants *[]api.Grant   `json:",omitempty"`
	Tokens *[]StoredToken `json:",omitempty"`
	Audit  *AuditTail     `json:",omitempty"`
}

func (*RaiseEpoch) kind() Kind { return kindRaiseEpoch }

// raiseEpoch starts a new epoch. It does not reset the ID counter, because the 8-digit short IDs shown to users omit
// the epoch and would otherwise repeat.
func (s *state) raiseEpoch(b *RaiseEpoch) Result {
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

// newID returns the next ID. After 2^32 IDs, a new epoch begins.
func (s *state) newID() api.ID {
	if s.counter == ^uint32(0) {
		s.epoch++
		s.counter = 0
	}
	s.counter++
	return api.MakeID(s.epoch, s.counter)
}

// find returns the IDs whose string form starts with prefix. The table is not sorted by string form, so find either
// scans all rows or enumerates all possible matches, whichever is cheaper.
func (t *tables) find(prefix string, rows int, exists func(api.ID) bool, all func(func(api.ID))) []api.ID {
	var out []api.ID
	if id, ok := t.text.Parse(prefix); ok {
		if t.text.Format(id) == prefix && exists(id) {
			out = append(out, id)
		}
		return out
	}
	const counterDigits = 8 // The first 8 digits of an ID encode the counter, and the other 8 encode the epoch.
	possible := uint64(t.epoch) + 1
	for range counterDigits - len(prefix) {
		possible *= 16
	}
	if possible <= uint64(rows) {
		return t.findPossible(prefix, exists)
	}
	all(func(id api.ID) {
		if strings.HasPrefix(t.text.Format(id), prefix) {
			out = append(out, id)
		}
	})
	return out
}

// findPossible looks up every counter value that matches prefix, in the current epoch and all earlier ones.
func (t *tables) findPossible(prefix string, exists func(api.ID) bool) []api.ID {
	var out []api.ID
	open := max(0, 8-len(prefix))
	for epoch := range t.epoch + 1 {
		for n := range uint64(1) << (4 * open) {
			text := fmt.Sprintf("%0*x%08x", open, n, epoch)
			if open == 0 {
				text = fmt.Sprintf("%08x", epoch)
			}
			text = prefix[:8-open] + text
			id, ok := t.text.Parse(text)
			if ok && strings.HasPrefix(text, prefix) && exists(id) {
				out = append(out, id)
			}
		}
	}
	slices.Sort(out)
	return out
}
