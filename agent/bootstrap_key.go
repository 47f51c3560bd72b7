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

	"cube/internal/lib/local"
	"cube/internal/lib/seal"
)

// Servers that bootstrap a cluster with -bootstrap-expect have no existing cluster to accept them. They recognize each
// other by a shared bootstrap key instead, which serves as their gossip key until the cluster exists. After that, the
// key grants no access.

const minBootstrapKey = 20 // characters

// loadBootstrapKey reads the key from path. If path is empty, it uses a key that is shared by this user's agents on
// this machine.
func loadBootstrapKey(path string) (_ *seal.Key, err error) {
	if path == "" {
		if path, err = localBootstrapKey(); err != nil {
			return nil, fmt.Errorf("failed to create a bootstrap key: %w", err)
		}
	}
	text, err := readConfig(path)
	if err != nil {
		return nil, fmt.Errorf("bootstrap key: %w", err)
	}
	if text = bytes.TrimSpace(text); len(text) < minBootstrapKey {
		return nil, fmt.Errorf("the bootstrap key in %s must have at least %d random characters. To create one, run "+
			"'openssl rand -hex 32'", path, minBootstrapKey)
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
	if err = errors.Join(err, f.Close()); err != nil {
		return "", err
	}
	// Unlike a rename, a link fails if another agent has already created the key.
	path = filepath.Join(dir, "bootstrap-key")
	if err := os.Link(f.Name(), path); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	return path, nil
}

// gossipKeys returns the cluster's gossip keys, or the bootstrap key while this server is bootstrapping a cluster.
func (a *Agent) gossipKeys() []*seal.Key {
	if keys := a.credentials().GossipKeys(); keys != nil || !a.bootstrapping.Load() {
		return keys
	}
	return []*seal.Key{a.bootstrapKey}
}

// foundExistingCluster reports whether the discovered servers form a cluster that this server has to join. If they
// don't, it enables the bootstrap key. Checking first prevents new servers from bootstrapping a second cluster next to
// an existing one.
func (a *Agent) foundExistingCluster(discovered []string) bool {
	peers := a.pool.Servers()
	// The first leader announces the cluster a moment before the other initial servers learn about it.
	existing := len(discovered) > 0 && !slices.ContainsFunc(discovered, func(addr string) bool {
		return addr != a.advertised(a.rpc) && slices.Contains(peers, addr)
	})
	bootstrapping := a.bootstrapKey != nil && !existing
	if a.bootstrapping.Swap(bootstrapping) != bootstrapping {
		a.serverCredentials.Changed.Notify()
	}
	return existing
}
