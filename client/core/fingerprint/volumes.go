package fingerprint

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
)

// foundVolumes is the result of the latest volume fingerprint.
type foundVolumes struct {
	list    []api.NodeVolume
	shared  []api.SharedDirectory
	trash   []api.TrashedCopy
	restic  foundRestic
	missing []string // configured volumes that are unavailable
	problem string   // which volumes are unavailable, and why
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
	found.list, unusable = n.cfg.Volumes.Find()
	if n.cfg.Shared != nil {
		found.shared, unmounted = n.cfg.Shared()
	}
	if err := errors.Join(unusable, unmounted); err != nil {
		found.problem = strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	found.restic = n.findRestic(n.volumes.restic) // Only this function writes n.volumes.
	found.trash = n.cfg.Volumes.Trash()
	n.volumeSizes.Fill(found.list)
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

// volumeSizeScan is the least time between two measurements of a volume.
const volumeSizeScan = 3 * time.Second

// MeasureVolumes measures the volumes and tidies their trash until ctx is done. Watch publishes the results, but
// must not wait for them.
func (n *Node) MeasureVolumes(ctx context.Context) {
	for signal.Pause(ctx, volumeSizeScan) {
		n.volumeSizes.Measure(ctx, n.Describe().Volumes)
		if n.cfg.Volumes == nil {
			continue
		}
		if err := n.cfg.Volumes.TidyTrash(ctx); err != nil {
			n.cfg.Log.Debug("failed to tidy the trash of volumes, will retry", "error", err)
		}
	}
}
