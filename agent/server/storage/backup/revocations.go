package backup

import (
	"time"

	"cube/api"
	"cube/fsm"
)

// credentialSet has all that lets somebody into the cluster, each with its expiry, which is zero for never. A
// restored backup would revive what was revoked after it, so a revocation triggers an interim backup.
type credentialSet map[credential]time.Time

// credential is a token, a grant or a node.
type credential struct {
	tokenID, nodeID    string
	subject, namespace string
	role               api.AccessRole
}

func credentialsOf(state *fsm.Snapshot, now time.Time) credentialSet {
	all := credentialSet{}
	for _, t := range state.Tokens(now) {
		all[credential{tokenID: t.ID}] = t.Expires
	}
	for _, g := range state.Grants(now) {
		all[credential{subject: g.Subject, namespace: g.Namespace, role: g.Role}] = g.Expires
	}
	for n := range state.Nodes() {
		all[credential{nodeID: n.ID}] = time.Time{}
	}
	return all
}

// anyRevokedIn reports whether one of the credentials is gone from current before its expiry, or expires sooner there.
func (saved credentialSet) anyRevokedIn(current credentialSet, now time.Time) bool {
	for c, was := range saved {
		if !was.IsZero() && !now.Before(was) {
			continue
		}
		is, exists := current[c]
		if !exists || !api.Earliest(was, is).Equal(was) {
			return true
		}
	}
	return false
}
