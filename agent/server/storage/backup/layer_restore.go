package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sync"
	"time"

	"cube/agent/server/images"
	"cube/api"
	"cube/api/brief"
	"cube/fsm"
	"cube/internal/protocol/seal"
)

// restoreLayers copies the layers that a snapshot's jobs use to this server. It continues if a layer is lost.
func (s *Service) restoreLayers(ctx context.Context, targets []Target, snapshot []byte, key *seal.Key) error {
	m := fsm.New()
	if err := m.Restore(bytes.NewReader(snapshot)); err != nil {
		return err
	}
	cluster := m.Snapshot().ClusterID()
	var jobs []string
	var failure error
	for _, layer := range images.UsedLayers(m.Snapshot()) {
		var cause error
		err := s.images.ImportLayer(ctx, layer.Layer,
			func(ctx context.Context, l images.Layer, save func(io.Reader) error) error {
				cause = readLayer(ctx, targets, cluster, key, l, save)
				return cause
			})
		if err != nil && !isLost(cause) {
			return fmt.Errorf("all images: %w. Cube keeps trying", cmp.Or(cause, err))
		} else if err != nil {
			jobs = append(jobs, layer.Job)
			failure = cause
		}
	}
	if errors.Is(failure, fs.ErrNotExist) {
		failure = errors.New("a layer is missing from the store")
	}
	if failure != nil {
		return fmt.Errorf("the images of %s: %w. Push or build them again", brief.List(slices.Compact(jobs), 5),
			failure)
	}
	return nil
}

// readLayer tries one store after another. The error only satisfies isLost if that is true for all stores.
func readLayer(ctx context.Context, targets []Target, cluster string, key *seal.Key, l images.Layer,
	save func(io.Reader) error) error {
	failure := fs.ErrNotExist
	for _, t := range targets {
		err := newLayerFolder(t.Store, cluster, key).read(ctx, l, save)
		if err == nil || api.CodeOf(err) == api.CodeTooLarge {
			return err
		}
		if isLost(failure) && !errors.Is(err, fs.ErrNotExist) {
			failure = fmt.Errorf("%s: %w", t.To, err)
		}
	}
	return failure
}

// FindLayer is an images.LayerSource. It completes a restore that was cut short, brings back the images of older job
// versions, and repairs a single server's disk. Its errors don't name the stores.
func (s *Service) FindLayer(ctx context.Context, l images.Layer, save func(io.Reader) error) error {
	notFound := api.Errorf(api.CodeNotFound, "no backup has the layer")
	if len(s.Targets()) == 0 {
		return notFound
	}
	key, err := s.keyring.ClusterKey()
	if err != nil {
		return err
	}
	id := layerID(key, l)
	if s.lostLayers.has(id) {
		return notFound
	}
	err = readLayer(ctx, s.Targets(), s.replica.ClusterID(), key, l, save)
	switch {
	case err == nil, api.CodeOf(err) == api.CodeTooLarge:
		return err
	case isLost(err):
		s.lostLayers.add(id)
		return notFound
	default:
		s.logger.Debug("failed to read an image layer from the backups", "error", err)
		return api.Errorf(api.CodeUnavailable, "no server has layer %s, and the backups can't be read: fix their store, or push the image again", api.ShortDigest(l.Digest))
	}
}

// lostLayers remembers for up to layerRetryDelay which layers no store has, so that the retries of servers and nodes
// don't each cause a download. The zero value is ready to use.
type lostLayers struct {
	mu    sync.Mutex // guards the fields below
	ids   map[string]bool
	until time.Time
}

func (l *lostLayers) has(id string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ids[id] && time.Now().Before(l.until)
}

func (l *lostLayers) add(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !time.Now().Before(l.until) {
		l.ids = map[string]bool{}
		l.until = time.Now().Add(layerRetryDelay)
	}
	l.ids[id] = true
}
