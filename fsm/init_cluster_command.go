package fsm

import "cube/api"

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
	s.clusterID, s.text = b.ClusterID, api.NewIDText(b.ClusterID)
	s.replaceTrust(b.Trust)
	return s.done()
}
