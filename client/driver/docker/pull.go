package docker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/pkg/jsonmessage"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/watchdog"
)

// pullTimeout is how long a pull may go without making progress.
const pullTimeout = 60 * time.Second

// errStalled is the cancellation cause for a pull that has stopped making progress.
var errStalled = errors.New("no progress")

// ensureImages pulls any missing images.
func (d *Driver) ensureImages(ctx context.Context, c *driver.Config, progress driver.Progress) error {
	for _, use := range c.Images {
		if use.Part == "" && use.Name == use.Written {
			continue // ownImage pulls it.
		}
		i, err := d.inspectImage(ctx, use.Name)
		if isNotFound(err) || errdefs.IsInvalidArgument(err) {
			err = d.pullImage(ctx, c, use.Name, progress)
			if err == nil {
				i, err = d.inspectImage(ctx, use.Name)
			}
		}
		if err != nil && use.Part != "" {
			return fmt.Errorf("%s: %w", use.Part, err)
		} else if err != nil {
			return err
		}
		d.pulled.addTemplate(i.ID, use)
	}
	return nil
}

// ownImage returns the container's image, and pulls it if it is missing.
func (d *Driver) ownImage(ctx context.Context, c *driver.Config, p driver.Progress) (image.InspectResponse, error) {
	i, err := d.inspectImage(ctx, c.Image)
	if isNotFound(err) {
		if err := d.pullImage(ctx, c, c.Image, p); err != nil {
			return i, err
		}
		i, err = d.inspectImage(ctx, c.Image)
	}
	if err != nil {
		why := strings.TrimPrefix(d.errorText(err), "no such image: "+c.Image+": ") // the prefix for an invalid name
		if errdefs.IsInvalidArgument(err) || isNotFound(err) {
			return i, permanentFailure(errCreate(c, why))
		}
		return i, retryableFailure(errCreate(c, why))
	}
	return i, nil
}

func (d *Driver) inspectImage(ctx context.Context, name string) (image.InspectResponse, error) {
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	return d.engine().ImageInspect(ctx, name)
}

// pullImage pulls the named image. It fails if the pull stalls for pullTimeout. There is no overall time limit as long
// as the pull keeps making progress.
func (d *Driver) pullImage(ctx context.Context, c *driver.Config, name string, progress driver.Progress) error {
	if api.IsClusterImage(name) { // Never pull a cluster image from a registry. The next start reloads it.
		return retryableFailure(fmt.Errorf("image %s was removed while the instance was starting", name))
	}
	named, err := reference.ParseNormalizedNamed(name)
	if err != nil {
		return permanentFailure(fmt.Errorf("invalid image name %q: %w", name, err))
	}
	c.Turn().Release()
	before, err := d.listImages(ctx)
	if err != nil {
		return retryableFailure(err)
	}
	stream, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := watchdog.AfterFunc(d.pull, func() { cancel(errStalled) })
	defer stalled.Stop()

	progress("pulling " + api.ShortImage(name))
	auth := ""
	if mayLogIn(c, name) {
		auth, err = registryAuth(stream, named)
	}
	if err != nil {
		d.log.Warn("failed to read registry credentials; pulling without them", "image", name, "error", err)
	}
	limit := d.pull
	err = d.receive(stream, name, auth, func(message string, needsRegistry bool) {
		limit = unpackTimeout
		if needsRegistry {
			limit = d.pull
		}
		stalled.Reset(limit)
		if message != "" && ctx.Err() == nil {
			progress(message)
		}
	})
	switch {
	case err == nil:
		d.recordPull(context.WithoutCancel(ctx), name, before)
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("failed to pull %s: %w", name, ctx.Err())
	case errors.Is(context.Cause(stream), errStalled):
		return retryableFailure(fmt.Errorf("pull of image %s made no progress for %v; check that the registry %s is reachable from this node", api.ShortImage(name), limit,
			reference.Domain(named)))
	}
	return withLoginHint(c, name, pullError(name, err, d.errorText(err)))
}

// receive reads Docker's progress messages until the pull completes. It calls onProgress for every message, passing the
// updated status line or "" if it hasn't changed.
func (d *Driver) receive(ctx context.Context, name, auth string,
	onProgress func(message string, needsRegistry bool)) error {
	body, err := d.engine().ImagePull(ctx, name, image.PullOptions{RegistryAuth: auth})
	if err != nil {
		return err
	}
	defer body.Close()
	layers := layers{}
	previous := ""
	report := json.NewDecoder(body)
	for {
		var m jsonmessage.JSONMessage
		err := report.Decode(&m)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("failed to read pull progress: %w", err)
		}
		if m.Error != nil {
			return m.Error
		}
		message := layers.add(api.ShortImage(name), &m)
		if message == previous {
			message = ""
		} else {
			previous = message
		}
		onProgress(message, layers.needRegistry())
	}
}

// layers tracks pull progress for each image layer, keyed by layer ID.
type layers map[string]layer

type layer struct {
	size, downloaded, unpacked int64
	downloading                bool
}

// add records progress for one layer and returns a progress message for the whole image. It returns "" if no layer
// sizes are known yet.
func (l layers) add(name string, m *jsonmessage.JSONMessage) string {
	l.record(m)
	sizeUnknown := m.Progress != nil && m.Progress.Total == 0
	if m.Status == "Extracting" && sizeUnknown && !l.needRegistry() {
		return unpacking(name, m)
	}
	var all layer
	for _, one := range l {
		all.size += one.size
		all.downloaded += one.downloaded
		all.unpacked += one.unpacked
	}
	if all.size == 0 {
		return ""
	}
	message := fmt.Sprintf("pulling %s: %d of %d MiB", name, all.downloaded/mib, (all.size+mib-1)/mib)
	if all.downloaded == all.size && all.unpacked >= mib {
		message += fmt.Sprintf(", %d unpacked", all.unpacked/mib)
	}
	return message
}

func (l layers) record(m *jsonmessage.JSONMessage) {
	one := l[m.ID]
	counted := m.Progress != nil && m.Progress.Total > 0
	one.downloading = m.Status == "Pulling fs layer" || m.Status == "Downloading"
	switch m.Status {
	case "Pulling fs layer", "Waiting":
	case "Downloading":
		if counted {
			one.downloaded, one.size = m.Progress.Current, m.Progress.Total
		}
	case "Download complete", "Already exists", "Extracting":
		one.downloaded = one.size
		if counted {
			one.unpacked = m.Progress.Current
		}
	case "Pull complete":
		one.downloaded, one.unpacked = one.size, one.size
	default:
		return
	}
	l[m.ID] = one
}

// needRegistry reports whether the pull is waiting for the registry. Only then does silence mean a stalled download.
// The engine is also silent while it writes a layer to a slow disk, or while the layers wait for those of other pulls.
func (l layers) needRegistry() bool {
	for _, one := range l {
		if one.downloading {
			return true
		}
	}
	return len(l) == 0
}
