package server

import (
	"slices"
	"time"

	"cube/api"
	"cube/fsm"
)

// grantsAfterRestore returns the grants that replace those in the snapshot. It keeps the current grants, so that a
// restore can't undo a revocation. For a new cluster it returns nil, and the snapshot's grants apply.
func grantsAfterRestore(current, saved *fsm.Snapshot) *[]api.Grant {
	if current.ClusterID() != saved.ClusterID() {
		return nil
	}
	return new(current.Grants(time.Now()))
}

// tokensAfterRestore returns the tokens that apply after a restore. It keeps the current tokens, so that a restore
// can't undo a revocation. A new cluster inherits the snapshot's tokens, except for invitations and browser tokens.
// Since the snapshot was taken, the invitations may have been used and the users may have signed out.
func tokensAfterRestore(current, saved *fsm.Snapshot) []fsm.StoredToken {
	if current.ClusterID() == saved.ClusterID() {
		return current.Tokens(time.Now())
	}
	return slices.DeleteFunc(saved.Tokens(time.Now()), func(t fsm.StoredToken) bool {
		return t.Kind == api.TokenInvitation || t.ForBrowser()
	})
}
