package agent

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"cube/internal/local"
	"cube/internal/seal"
)

// Servers that start a cluster together with -bootstrap-expect have no existing cluster to accept them. They recognize
// each other by a shared founding key instead, which serves as their gossip key until the cluster exists. After that,
// the key grants no access.

const minFoundingKey = 20 // characters

// loadFoundingKey reads the key from path. If path is empty, it uses a key that is shared by this user's agents on this
// machine.
func loadFoundingKey(path string) (_ *seal.Key, err error) {
	if path == "" {
		if path, err = localFoundingKey(); err != nil {
			return nil, fmt.Errorf("failed to create a founding key: %w", err)
		}
	}
	text, err := readConfig(path)
	if err != nil {
		return nil, fmt.Errorf("founding key: %w", err)
	}
	if text = bytes.TrimSpace(text); len(text) < minFoundingKey {
		return nil, fmt.Errorf("the founding key in %s must have at least %d random characters. To create one, run "+
			"'openssl rand -hex 32'", path, minFoundingKey)
	}
	sum := sha256.Sum256(text)
	return seal.ParseKey(sum[:])
}

func localFoundingKey() (path string, err error) {
	dir, err := local.Dir()
	if err != nil {
		return "", err
	}
	f, err := os.CreateTemp(dir, "founding-key-")
	if err != nil {
		return "", err
	}
	defer os.Remove(f.Name())
	_, err = f.WriteString(rand.Text())
	if err = errors.Join(err, f.Close()); err != nil {
		return "", err
	}
	// Unlike a rename, a link fails if another agent has already created the key.
	path = filepath.Join(dir, "founding-key")
	if err := os.Link(f.Name(), path); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	return path, nil
}

// gossipKeys returns the cluster's gossip keys, or the founding key while this server is founding a cluster.
func (a *Agent) gossipKeys() []*seal.Key {
	if keys := a.credentials().GossipKeys(); keys != nil || !a.founding.Load() {
		return keys
	}
	return []*seal.Key{a.foundingKey}
}

// foundExistingCluster reports whether the discovered servers form a cluster that this server has to join. If they
// don't, it enables the founding key. Checking first prevents new servers from founding a second cluster next to an
// existing one.
func (a *Agent) foundExistingCluster(discovered []string) bool {
	founders := a.pool.Servers()
	// The first leader announces the cluster a moment before the other founding servers learn about it.
	existing := len(discovered) > 0 && !slices.ContainsFunc(discovered, func(addr string) bool {
		return addr != a.advertised(a.rpc) && slices.Contains(founders, addr)
	})
	if founding := a.foundingKey != nil && !existing; a.founding.Swap(founding) != founding {
		a.serverCredentials.Changed.Notify()
	}
	return existing
}
