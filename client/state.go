package client

import (
	"errors"
	"syscall"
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
	// DisconnectedSince is zero while the node is connected; see stop_on_client_after.go.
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

// openState determines the node's ID, loads state.db and creates the saver. If state.db is corrupt, it is moved aside
// and replaced with a new file, and instances are recovered from their container labels. A full disk does not prevent
// the client from starting.
func (c *Client) openState(dir *dataDir) error {
	identity := dir.nodeID
	if c.cfg.NewIdentity {
		identity = dir.replaceIdentity
	}
	id, err := identity()
	if err != nil {
		return err
	}
	if c.previous, err = dir.previousIdentities(); err != nil {
		return err
	}
	st, saved, err := openStore(dir.statePath())
	if errors.Is(err, errCorrupt) {
		c.log.Error("state.db is corrupt and was renamed to state.db.damaged; rebuilding client state", "error", err)
		if err := dir.setStateAside("damaged"); err != nil {
			return err
		}
		st, saved, err = openStore(dir.statePath())
	}
	if isDiskFull(err) {
		saved, err = &savedState{}, nil // the saver will create the file once disk space is available
	}
	if err != nil {
		return err
	}
	if id, err = resolveNodeID(dir, id, saved.Node); err != nil {
		if st != nil {
			err = errors.Join(err, st.Close())
		}
		return err
	}
	c.id, c.saved = id, saved
	c.save = newSaver(c.log, func(damaged bool) (store, error) { return c.createStore(dir, damaged) })
	if st != nil {
		c.save.st = c.ownStore(st)
	}
	return nil
}

// resolveNodeID returns the node's ID. fromFile is the ID in the node-id file, and fromState is the ID in state.db.
// Either can be empty.
func resolveNodeID(dir *dataDir, fromFile, fromState string) (string, error) {
	switch {
	case fromFile == "" && fromState == "":
		id := newNodeID()
		return id, dir.setNodeID(id)
	case fromFile == "":
		return fromState, dir.setNodeID(fromState)
	case fromState != "" && fromState != fromFile:
		return "", api.Errorf(api.CodeConflict, "state.db in %s belongs to node %s, but node-id contains %s. "+
			"Restore the correct file, or start with -new-identity", dir.path, fromState, fromFile)
	}
	return fromFile, nil
}

// createStore opens state.db while the client is running. If the current file is corrupt, it is renamed first.
func (c *Client) createStore(dir *dataDir, damaged bool) (store, error) {
	if damaged {
		if err := dir.setStateAside("damaged"); err != nil {
			return nil, err
		}
	}
	st, _, err := openStore(dir.statePath())
	if err != nil {
		return nil, err
	}
	return c.ownStore(st), nil
}

func (c *Client) ownStore(st *boltStore) *boltStore {
	st.node = c.id
	st.db.NoSync = c.cfg.Dev // In dev mode, the state doesn't need to survive a crash.
	return st
}

func isDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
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

// rewriteState repopulates state.db after it has been recreated. It requests all job versions from the servers again,
// because the client does not keep their encoded form.
func (r *runner) rewriteState() {
	for _, a := range r.allocs {
		r.saveAllocation(a)
	}
	for _, sp := range r.specs {
		sp.saved = false
	}
	r.c.link.rewrite()
}
