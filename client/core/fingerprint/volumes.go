package fingerprint

import (
	"errors"
	"os"
	"slices"
	"strings"

	"cube/api"
)

// Volumes is the node's store of volumes; see volumestore.Store.
type Volumes interface {
	Refresh() ([]api.NodeVolume, error)
	FillSizes([]api.NodeVolume)
	Missing(found []api.NodeVolume) (names []string)
	Trash() []api.TrashedCopy
	Standbys() (ids []string)
}

// foundVolumes is the result of the latest volume fingerprint.
type foundVolumes struct {
	list     []api.NodeVolume
	shared   []api.SharedDirectory
	trash    []api.TrashedCopy
	standbys []string
	restic   foundRestic
	missing  []string // configured volumes that are unavailable
	problem  string   // which volumes are unavailable, and why
}

// FingerprintVolumes detects the node's volumes and shared directories. The next call to Update publishes the result.
func (n *Node) FingerprintVolumes() {
	if n.cfg.Volumes == nil {
		return
	}
	// Hold the lock for the whole scan so that an older result can't overwrite a newer one.
	n.findingVolumes.Lock()
	defer n.findingVolumes.Unlock()
	var found foundVolumes
	var unusable, unmounted error
	found.list, unusable = n.cfg.Volumes.Refresh()
	if n.cfg.Shared != nil {
		found.shared, unmounted = n.cfg.Shared()
	}
	if err := errors.Join(unusable, unmounted); err != nil {
		found.problem = strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	found.restic = n.findRestic(n.volumes.restic) // Only this function writes n.volumes.
	found.trash = n.cfg.Volumes.Trash()
	found.standbys = n.cfg.Volumes.Standbys()
	n.cfg.Volumes.FillSizes(found.list)
	found.missing = n.cfg.Volumes.Missing(found.list)
	n.mu.Lock()
	before := n.volumes.problem
	n.volumes = found
	n.mu.Unlock()
	if found.problem != "" && found.problem != before {
		n.cfg.Log.Warn("some volumes are not available to tasks", "reason", found.problem)
	}
}

// FingerprintHostPaths updates api.Node.SpecialFiles for a task that is about to start.
func (n *Node) FingerprintHostPaths(t *api.Task) {
	for _, p := range t.WrittenHostPaths() {
		info, err := os.Stat(p.Source)
		special := err == nil && !info.IsDir() && !info.Mode().IsRegular()
		n.mu.Lock()
		i := slices.Index(n.specialFiles, p.Source)
		switch {
		case special && i < 0:
			n.specialFiles = append(slices.Clip(n.specialFiles), p.Source)
			n.RefreshSoon()
		case !special && i >= 0:
			n.specialFiles = slices.Delete(slices.Clone(n.specialFiles), i, i+1)
			n.RefreshSoon()
		}
		n.mu.Unlock()
	}
}
