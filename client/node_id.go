package client

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"cube/api"
)

// nodeID reads the node's ID. It returns "" if the file does not exist yet.
func (d *dataDir) nodeID() (string, error) {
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

func (d *dataDir) setNodeID(id string) error { return d.writeFile("node-id", id+"\n") }

func newNodeID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // crypto/rand.Read never fails
	return hex.EncodeToString(b[:])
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
