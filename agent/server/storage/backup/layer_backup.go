package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"cube/agent/server/images"
	"cube/fsm"
	"cube/internal/lib/share"
	"cube/internal/protocol/seal"
)

const (
	// maxLayers keeps a manifest within maxManifest.
	maxLayers = 100_000
	// layerCheckInterval is how often a stored layer is read back. Stores charge for downloads.
	layerCheckInterval = 7 * 24 * time.Hour
	// layerRetryDelay is longer than retryDelay, because an attempt may upload gigabytes before it fails.
	layerRetryDelay = 5 * time.Minute
)

// layersError means that the store has a good backup of the state, but not all of its layers.
type layersError struct{ error }

// unreadableLayer means that the servers can't provide a layer. It says nothing about the store or the other layers.
type unreadableLayer struct{ error }

// layersToBackUp returns the layers in an order in which no namespace can keep the others waiting.
func layersToBackUp(state *fsm.Snapshot) []images.UsedLayer {
	return share.Interleave(images.UsedLayers(state), func(l images.UsedLayer) (string, int) {
		return l.Namespace, 1 + int(l.Size/partSize)
	})
}

func layerIDs(key *seal.Key, layers []images.UsedLayer) (ids []string) {
	for _, l := range layers[:min(len(layers), maxLayers)] {
		ids = append(ids, layerID(key, l.Layer))
	}
	return ids
}

// backUpLayers makes sure that the folder has an intact copy of each layer. The error is a layersError.
func (l *Loop) backUpLayers(ctx context.Context, folder layerFolder, layers []images.UsedLayer) (failure error) {
	maps.DeleteFunc(l.checked, func(_ string, at time.Time) bool { return time.Since(at) > layerCheckInterval })
	if len(layers) == 0 {
		return nil
	}
	failed := func(what string, err error) error {
		return layersError{fmt.Errorf("the state is backed up, but not %s: %w", what, err)}
	}
	files, err := folder.list(ctx)
	if err != nil {
		return failed("its images", err)
	}
	stored := map[File]bool{}
	for _, f := range files {
		stored[f] = true
	}
	isMissing := func(part File) bool { return !stored[part] }
	began := time.Now()
	for i, layer := range layers {
		listed := !slices.ContainsFunc(folder.parts(layer.Layer), isMissing)
		late := time.Since(began) > l.target.Every // The next backup of the state must not wait any longer.
		id := layerID(folder.key, layer.Layer)
		switch {
		case i == maxLayers:
			return failed("all images", fmt.Errorf("the jobs use more than %d layers", maxLayers))
		case listed && (late || !l.checked[id].IsZero()):
			continue
		case late:
			return failed("all images yet", errors.New("the upload continues with the next backup"))
		}
		delete(l.checked, id)
		err := l.backUpLayer(ctx, folder, layer.Layer, listed)
		if err == nil {
			l.checked[id] = time.Now()
			continue
		}
		failure = failed(fmt.Sprintf("the image of job %q", layer.Job), err)
		if _, ok := errors.AsType[unreadableLayer](err); !ok {
			break
		}
	}
	return failure
}

func (l *Loop) backUpLayer(ctx context.Context, folder layerFolder, layer images.Layer, listed bool) error {
	if listed {
		if err := folder.verify(ctx, layer); !isLost(err) {
			return err
		}
		l.logger.Warn("replacing a damaged image layer in the store", "layer", layer.Digest)
	}
	content, err := l.images.OpenLayer(ctx, layer)
	if err != nil {
		return unreadableLayer{err}
	}
	defer content.Close()
	if err := folder.write(ctx, layer, content); err != nil {
		return err
	}
	return folder.verify(ctx, layer)
}

// deleteUnusedLayers deletes the layers that no backup of the cluster lists, whatever its epoch. latest are those of
// the new backup.
func deleteUnusedLayers(ctx context.Context, folder layerFolder, cluster string, latest []string) error {
	unused, err := unusedLayerFiles(ctx, folder, cluster, latest)
	if err != nil {
		return fmt.Errorf("created a new backup, but cannot tell which image layers to delete: %w", err)
	}
	return deleteFiles(ctx, folder.store, unused)
}

func unusedLayerFiles(ctx context.Context, folder layerFolder, cluster string, latest []string) ([]string, error) {
	ctx, cancel := untilStalled(ctx, transferTimeout)
	defer cancel()
	// List the layers first. A manifest is written before its layers, so another writer's layers never look unused.
	files, err := folder.list(ctx)
	unused := map[string][]string{}
	for _, f := range files {
		id := layerIDOf(f.Name)
		unused[id] = append(unused[id], f.Name)
	}
	for _, id := range latest {
		delete(unused, id)
	}
	if err != nil || len(unused) == 0 {
		return nil, err
	}
	entries, err := listEntries(ctx, folder.store)
	entries = slices.DeleteFunc(entries, func(e entry) bool { return e.cluster != cluster })
	var mu sync.Mutex
	forEachManifest(ctx, folder.store, entries, folder.key, func(_ int, m manifest, unreadable error) {
		if errors.Is(unreadable, seal.ErrWrongKey) { // Each key has its own folder of layers.
			return
		}
		mu.Lock()
		defer mu.Unlock()
		err = cmp.Or(err, unreadable)
		for _, id := range m.Layers {
			delete(unused, id)
		}
	})
	return slices.Concat(slices.Collect(maps.Values(unused))...), err
}
