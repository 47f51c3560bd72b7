package state

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"cube/api"
	"cube/client/driver"
)

// nodeID reads the node's ID. It returns "" if the file does not exist yet.
func (d *Dir) nodeID() (string, error) {
	name := filepath.Join(d.path, "node-id")
	b, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("failed to read node ID: %w", err)
	}
	id := strings.TrimSpace(string(b))
	if _, err := hex.DecodeString(id); err != nil || len(id) != 32 {
		return "", api.Errorf(api.CodeInvalid,
			"%s must contain 32 hexadecimal digits, got %.40q. Restore the file, or start with -new-identity", name, id)
	}
	return id, nil
}

func (d *Dir) setNodeID(id string) error { return d.writeFile("node-id", id+"\n") }

// NewNodeID returns a random node ID.
func NewNodeID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // crypto/rand.Read never fails
	return hex.EncodeToString(b[:])
}

// resolveNodeID returns the node's ID. fromFile is the ID in the node-id file, and fromState is the ID in state.db.
// Either can be empty.
func resolveNodeID(dir *Dir, fromFile, fromState string) (string, error) {
	switch {
	case fromFile == "" && fromState == "":
		id := NewNodeID()
		return id, dir.setNodeID(id)
	case fromFile == "":
		return fromState, dir.setNodeID(fromState)
	case fromState != "" && fromState != fromFile:
		return "", api.Errorf(api.CodeConflict, "state.db in %s belongs to node %s, but node-id contains %s. Restore the correct file, or start with -new-identity", dir.path, fromState, fromFile)
	}
	return fromFile, nil
}

const previousFile = "previous"

// PreviousIdentity is a node identity that was replaced using Options.NewIdentity. Instances started under that
// identity are no longer managed by any server, but they still use ports and write to volumes. The client removes these
// instances after joining a cluster and before their driver starts any new instances. The identity is kept on disk
// until all of its instances are gone.
type PreviousIdentity struct {
	driver.Owner
	// Copied is true if the data directory's path has changed, which suggests that it is a copy. Another agent on this
	// machine may still be using the original, so the client reports the instances instead of removing them.
	Copied bool
}

// replaceIdentity gives the node a new ID and sets the old state aside by renaming it.
func (d *Dir) replaceIdentity() (string, error) {
	if err := d.recordIdentity(); err != nil {
		return "", err
	}
	if err := d.setStateAside("replaced"); err != nil {
		return "", err
	}
	id := NewNodeID()
	return id, d.setNodeID(id)
}

// LastIdentity reads the identity in a data directory's state.db. Its ClusterID is empty if the node has never joined.
// The caller must hold the directory's lock.
func LastIdentity(path string) (PreviousIdentity, error) {
	d := &Dir{path: path}
	st, saved, err := OpenStore(d.statePath())
	if err != nil {
		return PreviousIdentity{}, err
	}
	return PreviousIdentity{
		Owner:  driver.Owner{ClusterID: saved.Cluster.Cluster, NodeID: saved.Node},
		Copied: saved.Cluster.DataDir != d.RealPath(),
	}, st.Close()
}

// recordIdentity adds the identity stored in state.db to the list of previous identities.
func (d *Dir) recordIdentity() error {
	last, err := LastIdentity(d.path)
	if errors.Is(err, ErrCorrupt) {
		return nil // The old cluster ID can't be read, so there is nothing to record.
	}
	if err != nil || last.ClusterID == "" {
		return err
	}
	all, err := d.PreviousIdentities()
	if err != nil {
		return err
	}
	b, err := Encode(append(all, last))
	if err != nil {
		return err
	}
	return d.writeFile(previousFile, string(b))
}

// PreviousIdentities returns the identities that may still have instances.
func (d *Dir) PreviousIdentities() (all []PreviousIdentity, err error) {
	name := filepath.Join(d.path, previousFile)
	b, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &all)
	}
	if err != nil {
		return nil, fmt.Errorf("failed to read %s: %w. Delete the file and check for leftover containers", name, err)
	}
	return all, nil
}

// ForgetPreviousIdentities deletes the list of previous identities. Call it once their instances are gone.
func (d *Dir) ForgetPreviousIdentities() error {
	return os.RemoveAll(filepath.Join(d.path, previousFile))
}
