package config

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"cube/api/textfile"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/local"
	"cube/internal/protocol/seal"
)

// Servers that bootstrap a cluster with -bootstrap-expect have no existing cluster to accept them. They recognize each
// other by a shared bootstrap key instead, which serves as their gossip key until the cluster exists. After that, the
// key grants no access.

const minBootstrapKey = 20 // characters

// LoadBootstrapKey reads the key from path. If path is empty, it uses a key that is shared by this user's agents on
// this machine.
func LoadBootstrapKey(path string) (_ *seal.Key, err error) {
	if path == "" {
		path, err = localBootstrapKey()
		if err != nil {
			return nil, fmt.Errorf("failed to create a bootstrap key: %w", err)
		}
	}
	text, err := readConfig(path)
	if err != nil {
		return nil, fmt.Errorf("bootstrap key: %w", err)
	}
	text = bytes.TrimSpace(text)
	if len(text) < minBootstrapKey {
		return nil, fmt.Errorf("the bootstrap key in %s must have at least %d random characters. To create one, run 'openssl rand -hex 32'", path, minBootstrapKey)
	}
	sum := sha256.Sum256(text)
	return seal.ParseKey(sum[:])
}

func localBootstrapKey() (path string, err error) {
	dir, err := local.Dir()
	if err != nil {
		return "", err
	}
	f, err := os.CreateTemp(dir, "bootstrap-key-")
	if err != nil {
		return "", err
	}
	defer os.Remove(f.Name())
	_, err = f.WriteString(rand.Text())
	err = errors.Join(err, f.Close())
	if err != nil {
		return "", err
	}
	// Unlike a rename, a link fails if another agent has already created the key.
	path = filepath.Join(dir, "bootstrap-key")
	if err := os.Link(f.Name(), path); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	return path, nil
}

// ReadInvitation reads the file that Config.InviteFile names.
func ReadInvitation(path string) (*identity.Invitation, error) {
	text, err := readConfig(path)
	if err != nil {
		return nil, err
	}
	invitation, err := identity.ParseInvitation(textfile.Decode(string(text)))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return &invitation, nil
}
