package snapshots

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/agent/server/core/keyring"
	"cube/api"
	"cube/api/brief"
	"cube/fsm"
	"cube/internal/protocol/seal"
)

// lostTrustVersions is added to the trust version when log entries may have been lost. Members could hold credentials
// from those entries, and only a higher version replaces them.
const lostTrustVersions = 1 << 20

// trustAfterRestore determines the cluster's root CA and members after the given snapshot is restored. It also returns
// the cluster key to use after the restore.
func (s *Service) trustAfterRestore(saved *fsm.Snapshot, o api.RestoreOptions) (*fsm.TrustState, *seal.Key, error) {
	clusterKey, err := s.keyring.ClusterKey()
	if err != nil {
		return nil, nil, err
	}
	current := s.replica.Snapshot().TrustState()
	next := current
	_, err = keyring.OpenKeys(saved, clusterKey)
	switch {
	case !errors.Is(err, seal.ErrWrongKey):
		mergeTrust(next, saved.TrustState())
	case o.RecoveryKey != "":
		next, clusterKey, err = adoptTrust(saved, current, o.RecoveryKey)
		if err != nil {
			return nil, nil, err
		}
	case !o.WithoutKey:
		return nil, nil, api.Errorf(api.CodeConflict, "the snapshot was encrypted by a different cluster. Without that cluster's recovery key, %s", lostWithoutKey(saved))
	}
	next.Trust.Version = max(current.Trust.Version, saved.TrustState().Trust.Version) + lostTrustVersions
	// Use the current time so that the version increases even if other servers have restored the same snapshot before.
	next.Trust.Version = max(next.Trust.Version, uint64(time.Now().UnixMicro()))
	return next, clusterKey, nil
}

// lostWithoutKey describes what can't be restored without the recovery key.
func lostWithoutKey(saved *fsm.Snapshot) string {
	lost := "its certificates will be lost and all of its nodes must be accepted again"
	if values := encryptedContents(saved); len(values) > 0 {
		lost += ". You will also lose " + strings.Join(values, " and ")
	}
	return lost
}

// mergeTrust merges the trust data from a snapshot of the same cluster into the current state, without undoing any
// revocation. The snapshot can be the newer of the two, for example if an older one was restored first.
func mergeTrust(current, saved *fsm.TrustState) {
	isCurrentRoot := func(c []byte) bool { return bytes.Equal(c, current.Trust.Chain[0]) }
	if slices.ContainsFunc(saved.Trust.Chain, isCurrentRoot) {
		saved.Trust.Version, saved.Trust.Gossip = current.Trust.Version, current.Trust.Gossip
		current.Trust = saved.Trust
	}
	position := map[string]int{}
	for i, m := range current.Members {
		position[m.ID] = i
	}
	for _, m := range saved.Members {
		if m.Role == api.RoleServer {
			continue
		}
		i, known := position[m.ID]
		switch {
		case !known:
			current.Members = append(current.Members, m)
		case m.Revoked:
			current.Members[i] = m
		}
	}
}

// adoptTrust combines a snapshot's root CA and clients with the current cluster's servers.
func adoptTrust(saved *fsm.Snapshot, current *fsm.TrustState, recoveryKey string) (*fsm.TrustState, *seal.Key, error) {
	clusterKey, err := seal.ParseRecoveryKey(recoveryKey)
	if err == nil {
		_, err = keyring.OpenKeys(saved, clusterKey)
	}
	if errors.Is(err, seal.ErrWrongKey) {
		return nil, nil, api.Errorf(api.CodeInvalid, "the recovery key does not match this snapshot")
	}
	if err != nil {
		return nil, nil, api.Errorf(api.CodeInvalid, "%w", err)
	}
	next := saved.TrustState()
	next.Invitations = nil // invitations may have been used since the snapshot was taken
	revokeServers(next, "")
	for _, m := range current.Members {
		if m.Role != api.RoleServer && !m.Revoked {
			continue
		}
		if err := keyring.ShareClusterKey(clusterKey, &m); err != nil {
			return nil, nil, err
		}
		next.Members = slices.DeleteFunc(next.Members, func(old api.MemberKey) bool { return old.ID == m.ID })
		next.Members = append(next.Members, m)
	}
	return next, clusterKey, nil
}

func revokeServers(t *fsm.TrustState, except string) {
	for i := range t.Members {
		if m := &t.Members[i]; m.Role == api.RoleServer && m.ID != except {
			m.Revoked = true
			m.ClusterKey = nil
		}
	}
}

// encryptedContents lists the data in a snapshot that would be lost without the snapshot's key.
func encryptedContents(saved *fsm.Snapshot) (parts []string) {
	var secrets, custom, jobs []string
	for c := range saved.CustomCertificates() {
		custom = append(custom, c.Name)
	}
	for c := range saved.Secrets() {
		secrets = append(secrets, c.Name)
	}
	for j := range saved.Jobs() {
		found := false
		j.ReplaceSensitive(func(_, _ string) string { found = true; return "" })
		if found && j.Parent == "" {
			jobs = append(jobs, j.Name)
		}
	}
	const listed = 10
	if len(secrets) > 0 {
		parts = append(parts, fmt.Sprintf("its secrets (%s)", brief.List(secrets, listed)))
	}
	if len(custom) > 0 {
		parts = append(parts, fmt.Sprintf("its custom certificates (%s)", brief.List(custom, listed)))
	}
	if len(jobs) > 0 {
		parts = append(parts, fmt.Sprintf("the sensitive variables of its jobs (%s)", brief.List(jobs, listed)))
	}
	if len(saved.Settings().Credentials()) > 0 {
		parts = append(parts, "the credentials in its settings")
	}
	for range saved.Images() {
		return append(parts, "its pushed and built images")
	}
	return parts
}

// TrustAfterRecovery revokes the servers that were dropped when this one was made the only voter.
func (s *Service) TrustAfterRecovery() *fsm.TrustState {
	next := s.replica.Snapshot().TrustState()
	next.Trust.Version += lostTrustVersions
	revokeServers(next, s.replica.ID())
	return next
}
