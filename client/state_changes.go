package client

import (
	"time"

	"cube/api"
)

// clusterState holds what the client knows about its cluster.
type clusterState struct {
	Cluster string // cluster ID; "" before the first registration
	Epoch   uint32
	Index   uint64 // the latest index that the node has seen
	Servers []string
	// DataDir is the data directory's path as of the last registration. It is used to detect that the directory has
	// been copied.
	DataDir string
	// DisconnectedSince is zero while the node is connected; see disconnect.go.
	DisconnectedSince time.Time `json:",omitzero"`
}

// savedState is the state loaded from state.db.
type savedState struct {
	Node        string // node ID; "" if the file is new
	Cluster     clusterState
	Allocations []allocation
	Specs       map[specKey][]byte // Specs holds the encoded job specifications, exactly as the servers sent them.
}

// stateChanges is a batch of updates to state.db. A nil value deletes the entry.
type stateChanges struct {
	Cluster     []byte // nil if unchanged
	Allocations map[api.ID][]byte
	Specs       map[specKey][]byte
}

func (s *stateChanges) empty() bool {
	return s.Cluster == nil && len(s.Allocations) == 0 && len(s.Specs) == 0
}

func (s *stateChanges) setAllocation(id api.ID, v []byte) {
	if s.Allocations == nil {
		s.Allocations = map[api.ID][]byte{}
	}
	s.Allocations[id] = v
}

func (s *stateChanges) setSpec(key specKey, v []byte) {
	if s.Specs == nil {
		s.Specs = map[specKey][]byte{}
	}
	s.Specs[key] = v
}

// merge applies a newer set of changes to s, overwriting existing entries.
func (s *stateChanges) merge(newer *stateChanges) {
	if newer.Cluster != nil {
		s.Cluster = newer.Cluster
	}
	for id, v := range newer.Allocations {
		s.setAllocation(id, v)
	}
	for key, v := range newer.Specs {
		s.setSpec(key, v)
	}
}

// saveAllocation queues the allocation's state for the next flush.
func (r *runner) saveAllocation(a *allocation) {
	if r.save == nil {
		return
	}
	v, err := encode(a)
	if err != nil {
		r.log.Error("failed to save allocation state", "allocation", r.text.Format(a.ID), "error", err)
		return
	}
	r.unsaved.setAllocation(a.ID, v)
}

// flush passes all unsaved changes to the saver.
func (r *runner) flush() {
	if r.save != nil && !r.unsaved.empty() {
		r.save.put(&r.unsaved)
		r.unsaved = stateChanges{}
	}
}
