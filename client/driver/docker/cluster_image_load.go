package docker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/pkg/jsonmessage"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/ociarchive"
	"cube/internal/lib/watchdog"
)

const (
	// maxDownloadFailures limits the number of interrupted or corrupt downloads per start attempt. A retry usually
	// succeeds, because the node switches to another server or the server replaces its corrupt copy.
	maxDownloadFailures = 3
	// maxBaseCandidates is the maximum number of local images to search for shared layers, newest first. Each image
	// requires an API call.
	maxBaseCandidates = 100
	// unpackTimeout is how long the engine may be silent while it unpacks an image.
	unpackTimeout = 15 * time.Minute
)

// ensureLoaded loads a cluster image under the given name, unless an image with that name already exists.
func (d *Driver) ensureLoaded(ctx context.Context, source driver.ImageSource, ref api.ImageRef, name string,
	progress driver.Progress) error {
	unlock, err := d.loads.Lock(ctx, driver.Key{Part: name}) // Instances that start together share one download.
	if err != nil {
		return err
	}
	defer unlock()
	if _, err := d.inspectImage(ctx, name); err == nil {
		return nil
	}
	l := &imageLoad{source: source, name: name, progress: progress,
		title: api.ImageRef{Name: ref.Name, Tag: ref.Tag}.String()}
	progress("pulling " + l.title)
	l.manifest, err = source.Manifest(ctx, ref.Digest)
	if err == nil {
		err = d.loadMissingLayers(ctx, l)
	}
	// Even a canceled load may have added the image.
	if i, err := d.inspectImage(context.WithoutCancel(ctx), name); err == nil {
		d.pulled.addLoaded(i.ID, driver.ImageUse{Name: name, Written: ref.String()})
	}
	if err == nil {
		return nil
	}
	err = fmt.Errorf("image %s cannot be loaded: %w", l.title, err)
	if code := api.CodeOf(err); code == api.CodeNotFound || code == api.CodeForbidden {
		return imageFailed(err)
	}
	return retryableFailure(err)
}

// loadMissingLayers loads only the layers that the engine lacks, and falls back to the whole image if the engine
// rejects that archive. This happens if the shared layers were pruned in the meantime.
func (d *Driver) loadMissingLayers(ctx context.Context, l *imageLoad) error {
	if err := l.manifest.Check(); err != nil {
		return err
	}
	skip := d.sharedLayers(ctx, l.manifest.Layers)
	failures := 0
	repeated := false
	for {
		downloadErr, engineErr := d.load(ctx, l, skip)
		if engineErr != nil {
			d.discardImage(ctx, l.name)
		}
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case downloadErr != nil:
			failures++
			if failures == maxDownloadFailures || api.CodeOf(downloadErr) == api.CodeNotFound {
				return downloadErr
			}
			d.log.Warn("failed to download image, retrying", "image", l.title, "error", downloadErr)
		case engineErr != nil && skip > 0:
			d.log.Warn("Docker rejected the image without its base layers; loading the whole image", "image", l.title,
				"error", d.errorText(engineErr))
			skip = 0
		case engineErr != nil && !repeated && hasText(engineErr, "content digest"):
			// containerd keeps the bytes of an interrupted layer and resumes from there, even if they were corrupt. It
			// then can't find the layer under its digest, but the failure has cleared those bytes.
			d.log.Warn("Docker failed to store a layer, retrying", "image", l.title, "error", d.errorText(engineErr))
			repeated = true
		case engineErr != nil:
			return errors.New(d.errorText(engineErr))
		default:
			d.log.Info("loaded image", "image", l.title, "layers", len(l.manifest.Layers), "reused", skip,
				"bytes", l.received)
			return nil
		}
	}
}

// discardImage removes what a failed load has left behind. The containerd image store names an image before it unpacks
// the layers, so the next start would find the name and try to run an incomplete image.
func (d *Driver) discardImage(ctx context.Context, name string) {
	ctx, cancel := d.withTimeout(context.WithoutCancel(ctx))
	defer cancel()
	if _, err := d.engine().ImageRemove(ctx, name, image.RemoveOptions{}); err != nil && !isNotFound(err) {
		d.log.Warn("failed to remove incomplete image", "image", name, "error", d.errorText(err))
	}
}

// sharedLayers returns the number of layers that the engine already has, counting from the base layer. A layer can only
// be reused if all layers below it also match. Errors are ignored, since they only make the download larger.
func (d *Driver) sharedLayers(ctx context.Context, layers []api.Blob) (most int) {
	list, cancel := d.withTimeout(ctx)
	defer cancel()
	images, _ := d.imageSummaries(list, image.ListOptions{})
	for _, candidate := range images[:min(len(images), maxBaseCandidates)] {
		i, _ := d.inspectImage(list, candidate.ID)
		n := 0
		for n < len(layers) && n < len(i.RootFS.Layers) && layers[n].Digest == i.RootFS.Layers[n] {
			n++
		}
		most = max(most, n)
		if most == len(layers) {
			break
		}
	}
	return most
}

// load streams one archive from the servers into the engine. Download errors and engine errors are returned separately.
func (d *Driver) load(ctx context.Context, l *imageLoad, skip int) (downloadErr, engineErr error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	l.stalled = watchdog.AfterFunc(d.pull, func() { cancel(errStalled) })
	defer l.stalled.Stop()
	l.patience = d.pull
	archive, w := io.Pipe()
	written := make(chan error, 1)
	go func() {
		err := l.write(ctx, w, skip)
		written <- err // send the result before the engine sees EOF
		w.CloseWithError(err)
	}()
	engineErr = d.importArchive(ctx, archive, func(m *jsonmessage.JSONMessage) {
		l.stalled.Reset(unpackTimeout)
		if message := unpacking(l.title, m); message != "" {
			l.progress(message)
		}
	})
	if engineErr != nil && errors.Is(context.Cause(ctx), errStalled) {
		downloadErr = errors.New("download stalled")
	}
	select {
	case err := <-written:
		if downloadErr == nil && !errors.Is(err, io.ErrClosedPipe) {
			downloadErr = err
		}
	default: // The engine has stopped reading.
		cancel(nil)
		archive.Close()
		<-written
	}
	return downloadErr, engineErr
}

func (d *Driver) importArchive(ctx context.Context, archive io.Reader,
	onProgress func(*jsonmessage.JSONMessage)) error {
	response, err := d.engine().ImageLoad(ctx, archive)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	// The engine responds with 200 before it has loaded the image, so errors are reported in the response body.
	report := json.NewDecoder(response.Body)
	for {
		var m jsonmessage.JSONMessage
		err := report.Decode(&m)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("failed to read load progress: %w", err)
		}
		onProgress(&m)
		if m.Error != nil {
			return m.Error
		}
		// With the containerd image store, Docker reports a missing or broken layer as ordinary output.
		if strings.HasPrefix(m.Stream, "Error unpacking image") {
			return errors.New(m.Stream)
		}
	}
}

// unpacking describes the engine's work on a layer, or returns "". A deployment waits for as long as the text changes.
func unpacking(name string, m *jsonmessage.JSONMessage) string {
	p := m.Progress
	if p == nil {
		return ""
	}
	switch {
	case p.Total == 0 && p.Units == "s": // The containerd image store only counts seconds.
		return fmt.Sprintf("unpacking %s: layer %s for %d s", name, m.ID, min(p.Current, int64(unpackTimeout.Seconds())))
	case p.Current >= mib:
		return fmt.Sprintf("unpacking %s: %d MiB of layer %s", name, p.Current/mib, m.ID)
	}
	return ""
}

// imageLoad tracks a single image download. It is not safe for concurrent use.
type imageLoad struct {
	source   driver.ImageSource
	manifest *api.ImageManifest
	name     string // image name in Docker
	title    string // image name shown to users
	progress driver.Progress

	stalled         *watchdog.Timer
	patience        time.Duration
	received, total int64 // bytes
}

func (l *imageLoad) write(ctx context.Context, w io.Writer, skip int) error {
	l.received = 0
	l.total = 0
	for _, b := range ociarchive.Included(*l.manifest, skip) {
		l.total += b.Size
	}
	defer l.stalled.Reset(unpackTimeout)
	return ociarchive.Write(w, l.name, *l.manifest, skip, func(b api.Blob) (io.ReadCloser, error) {
		l.stalled.Stop() // Time spent waiting for a busy server doesn't count as a stall.
		defer l.stalled.Reset(l.patience)
		stream, err := l.source.OpenBlob(ctx, l.manifest.Digest(), b.Digest)
		return struct {
			io.Reader
			io.Closer
		}{io.TeeReader(stream, l), stream}, err
	})
}

// Write counts downloaded bytes.
func (l *imageLoad) Write(p []byte) (int, error) {
	before := l.received / mib
	l.received += int64(len(p))
	l.stalled.Reset(l.patience)
	if l.received/mib > before {
		l.progress(fmt.Sprintf("pulling %s: %d of %d MiB", l.title, l.received/mib, (l.total+mib-1)/mib))
	}
	return len(p), nil
}
