package docker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/network"

	"cube/api"
	"cube/client/driver"
)

// startResult is the result of starting a container.
type startResult struct {
	id    string
	at    time.Time
	fresh bool // the container was newly created rather than adopted
	err   error
}

// Start creates and starts a container; see driver.Driver. It pulls the image if the engine does not have it.
//
// Docker API requests can't be canceled once sent. If ctx is done while a container is being created, Start returns
// immediately and the container is removed as soon as it exists. Until then, other calls for this instance wait.
func (d *Driver) Start(
	ctx context.Context, c *driver.Config, progress driver.Progress,
) (driver.Handle, time.Time, error) {
	unlock, err := d.locks.Lock(ctx, c.Key)
	if err != nil {
		return driver.Handle{}, time.Time{}, err
	}
	if progress == nil {
		progress = func(string) {}
	}
	// The channel must be unbuffered so that the goroutine can tell whether the caller received the result. If not, the
	// goroutine removes the new container.
	results := make(chan startResult)
	d.work.Go(func() {
		defer unlock()
		r := d.loadAndStart(patiently(ctx), c, progress)
		select {
		case results <- r:
		case <-ctx.Done():
			if r.err == nil && r.fresh {
				d.discard(r.id)
			}
		}
	})
	select {
	case r := <-results:
		if r.err == nil {
			return driver.Handle{Key: c.Key, Data: r.id}, r.at, nil
		}
		err = d.blameUsernsRemap(ctx, r.err)
	case <-ctx.Done():
	}
	if ctx.Err() != nil { // Report the cancellation, since it is the likely cause of any other error.
		err = fmt.Errorf("failed to start container %s: %w", d.name(c), ctx.Err())
	}
	return driver.Handle{}, time.Time{}, err
}

func (d *Driver) loadAndStart(ctx context.Context, c *driver.Config, progress driver.Progress) startResult {
	o, err := parseOptions(c.Options)
	if err != nil {
		return startResult{err: permanentFailure(err)}
	}
	if _, digest := api.SplitPin(c.Image); digest != "" {
		o.forcePull = false // A pinned image never changes, so a restart needs no registry.
	}
	if c.Console != nil && !c.Console.Request.AsArgs {
		o.entrypoint = c.Console.Request.Command
	}
	if err := d.negotiate(ctx); err != nil {
		return startResult{err: retryableFailure(err)}
	}
	c, err = d.withClusterImages(ctx, c, progress)
	if err != nil {
		return startResult{err: err}
	}
	return d.start(ctx, c, o, progress)
}

func (d *Driver) start(ctx context.Context, c *driver.Config, o *options, progress driver.Progress) startResult {
	c.Turn().Release() // This may be a second attempt.
	if err := d.archive.Register(c.Key.Allocation, c.Dir); err != nil {
		return startResult{err: retryableFailure(err)}
	}
	if r, done := d.adoptByLabels(ctx, c); done {
		return r
	}
	if err := d.checkImageAccess(ctx, c, progress); err != nil {
		return startResult{err: err}
	}
	if o.forcePull {
		if err := d.pullImage(ctx, c, c.Image, progress); err != nil {
			return startResult{err: err}
		}
	}
	if err := d.ensureImages(ctx, c, progress); err != nil {
		return startResult{err: err}
	}
	if err := d.ensureAlias(ctx, c.Alias); err != nil {
		c = d.withoutAlias(c, err)
	}
	e, err := d.joinBridge(ctx, c)
	if err != nil {
		return startResult{err: err}
	}
	if e != nil {
		defer e.settled()
	}
	r := d.createAndRun(ctx, c, o, e, progress)
	if r.err != nil && d.wasPruned(ctx, e) {
		return d.start(ctx, c, o, progress)
	}
	return r
}

func (d *Driver) createAndRun(ctx context.Context, c *driver.Config, o *options, e *endpoint, progress driver.Progress,
) startResult {
	image, err := d.ownImage(ctx, c, progress)
	if err != nil {
		return startResult{err: err}
	}
	c, err = checkImageVolumes(c, image)
	if err != nil {
		return startResult{err: err}
	}
	o, err = d.confineLabels(ctx, c, o, image)
	if err != nil {
		return startResult{err: err}
	}
	unlockVolumes, err := d.fillVolumes(ctx, c, progress)
	if err != nil {
		return startResult{err: err}
	}
	c, unpin, err := d.pinSubpaths(c)
	defer unpin()
	if err == nil {
		err = makeMountPoints(c.Volumes)
	}
	if err != nil {
		unlockVolumes()
		return startResult{err: permanentFailure(err)}
	}
	r := d.create(ctx, c, o, e, needsInit(image.Config, c, o))
	unlockVolumes()
	if r.err != nil || !r.fresh {
		return r
	}
	if c.ContainerName != "" {
		d.takeName(ctx, r.id, c.Job, c.ContainerName)
	}
	if err := d.connectJobNetworks(ctx, e, r.id); err != nil {
		d.discard(r.id)
		return startResult{err: retryableFailure(err)}
	}
	if err := d.checkDestinations(ctx, c, r.id); err != nil {
		d.discard(r.id)
		return startResult{err: err}
	}
	if err := d.setFileOwners(ctx, c, r.id); err != nil {
		d.discard(r.id)
		return startResult{err: err}
	}
	defer d.followFromStart(ctx, e, r.id)()
	if err := d.runAttached(ctx, c, &r); err != nil {
		d.discard(r.id)
		return d.startWithLess(ctx, c, o, progress, err)
	}
	d.fitAnswers(ctx, e, r.id)
	return r
}

// startWithLess starts again without the setting that has caused err, if the container can do without it.
func (d *Driver) startWithLess(ctx context.Context, c *driver.Config, o *options, progress driver.Progress, err error,
) startResult {
	if c.Alias != "" && hasText(err, c.Alias+":") {
		return d.start(ctx, d.withoutAlias(c, err), o, progress)
	}
	// Only this container loses its init process, because a task can provoke this error.
	if o.init == nil && hasText(err, "docker-init") {
		d.log.Warn("docker-init is not available; the container will run without an init process",
			"container", d.name(c), "error", err)
		plain := *o
		plain.init = new(false)
		return d.start(ctx, c, &plain, progress)
	}
	if o.needsFileLimit() && hasText(err, "rlimit") {
		d.log.Warn("Docker refused a process limit; retrying with its own limit on open files",
			"container", d.name(c), "error", err)
		plain := *o
		plain.fileLimitRefused = true
		return d.start(ctx, c, &plain, progress)
	}
	return startResult{err: err}
}

// run starts the created container and records when it started.
func (d *Driver) run(ctx context.Context, c *driver.Config, r *startResult) error {
	if err := c.Turn().Commit(ctx); err != nil {
		return fmt.Errorf("failed to start container: %w", err)
	}
	err := d.engine().ContainerStart(d.closed, r.id, container.StartOptions{})
	ctx, cancel := d.withTimeout(context.WithoutCancel(ctx))
	defer cancel()
	if err != nil {
		return d.withPortHolder(ctx, c, d.startError(c, err))
	}
	r.at = time.Now().Round(0) // If the inspection fails, this estimate is good enough.
	if i, err := d.engine().ContainerInspect(ctx, r.id); err == nil {
		r.at = parseTime(i.State.StartedAt)
		d.noteProcess(i)
	}
	select {
	case d.network.started <- struct{}{}:
	default:
	}
	return nil
}

// maxCreateAttempts limits how many times to try creating a container whose name is already in use.
const maxCreateAttempts = 3

// create creates the container or adopts an existing one.
func (d *Driver) create(ctx context.Context, c *driver.Config, o *options, e *endpoint, init bool) startResult {
	name := d.name(c)
	for range maxCreateAttempts {
		if err := c.Turn().Take(ctx); err != nil {
			return startResult{err: fmt.Errorf("failed to create container: %w", err)}
		}
		created, err := d.tryCreate(c, o, e, name, init)
		switch {
		case err == nil:
			return startResult{id: created, fresh: true}
		case hasText(err, "does not exist: "+resolvConfOf(c)): // The agent or the engine has its own file system.
			d.network.noMount.Store(true)
		case errdefs.IsConflict(err):
			if r, done := d.adopt(ctx, c, name); done {
				return r
			}
		case errdefs.IsInvalidArgument(err):
			return startResult{err: permanentFailure(errCreate(c, d.errorText(err)))}
		default:
			return startResult{err: retryableFailure(errCreate(c, d.errorText(err)))}
		}
	}
	return startResult{err: retryableFailure(fmt.Errorf(
		"failed to create container %s: another process keeps creating containers with this name", name))}
}

func errCreate(c *driver.Config, why string) error {
	return fmt.Errorf("failed to create container from %s: %s", api.ShortImage(c.Image), why)
}

func (d *Driver) tryCreate(c *driver.Config, o *options, e *endpoint, name string, init bool) (id string, err error) {
	host := hostConfig(c, o, init)
	if o.needsFileLimit() {
		host.Ulimits = append(slices.Clip(host.Ulimits), fileLimit(d.engine().DaemonHost()))
	}
	if err := checkHostConfig(host, c); err != nil {
		return "", fmt.Errorf("%w: %w", errdefs.ErrInvalidArgument, err)
	}
	config := d.containerConfig(c, o)
	configureConsole(config, host, c.Console)
	var endpoints *network.NetworkingConfig
	if e != nil && len(e.jobs) > 0 {
		endpoints = configureJobEndpoint(e, config, host)
	} else if e != nil {
		endpoints = d.configureEndpoint(e, config, host)
		d.mountResolvConf(host, c)
	}
	created, err := d.engine().ContainerCreate(d.closed, config, host, endpoints, nil, name)
	return created.ID, err
}

// adoptByLabels is like adopt, for the container that has the instance's key, whatever its name is.
func (d *Driver) adoptByLabels(ctx context.Context, c *driver.Config) (r startResult, done bool) {
	all, err := d.list(ctx, filters.Arg("label", labelAlloc+"="+d.text.Format(c.Key.Allocation)))
	if err != nil {
		return startResult{err: retryableFailure(errors.New(d.errorText(err)))}, true
	}
	for _, s := range all {
		if h, ok := d.handle(s.ID, s.Labels); ok && h.Key == c.Key {
			return d.adopt(ctx, c, s.ID)
		}
	}
	return startResult{}, false
}

// adopt handles an existing container, given its name or ID. If it has matching labels and has been started, it is
// reused. If it is a stale Cube container, it is removed, and the second result is false to tell the caller to go on.
func (d *Driver) adopt(ctx context.Context, c *driver.Config, name string) (r startResult, done bool) {
	i, err := d.inspect(ctx, name)
	if isNotFound(err) {
		return startResult{}, false
	}
	if err != nil {
		err = fmt.Errorf("failed to inspect existing container %s: %s", name, d.errorText(err))
		return startResult{err: retryableFailure(err)}, true
	}
	want := d.labels(c, &options{})
	matches, ours := true, i.Config.Labels[labelCluster] != ""
	for _, k := range identityLabels {
		matches = matches && i.Config.Labels[k] == want[k]
	}
	at := parseTime(i.State.StartedAt)
	if matches && !at.IsZero() {
		return startResult{id: i.ID, at: at}, true
	}
	if !ours {
		err = fmt.Errorf("container %s exists but does not belong to Cube; remove it (docker rm -f %s)", name, name)
		return startResult{err: permanentFailure(err)}, true
	}
	d.log.Info("replacing container that has mismatched labels or was never started", "container", name)
	if err := d.removeContainer(ctx, i.ID, true); err != nil {
		return startResult{err: retryableFailure(err)}, true
	}
	return startResult{}, false
}

// discard removes a container, even if the caller's context is done.
func (d *Driver) discard(id string) {
	if err := d.removeContainer(context.Background(), id, true); err != nil {
		d.log.Warn("failed to remove container after failed start", "container", id, "error", err)
	}
}

// removeContainer removes a container and its anonymous volumes, then waits for the removal to complete.
func (d *Driver) removeContainer(ctx context.Context, id string, force bool) error {
	callCtx, cancel := d.withTimeout(patiently(ctx))
	defer cancel()
	unlock, err := d.renames.Lock(callCtx, driver.Key{Part: id})
	if err != nil {
		return err
	}
	defer unlock()
	err = d.engine().ContainerRemove(callCtx, id, container.RemoveOptions{RemoveVolumes: true, Force: force})
	switch {
	case err == nil, isNotFound(err):
		return nil
	case errdefs.IsConflict(err) && strings.Contains(err.Error(), "already in progress"):
		return d.await(callCtx, id, container.WaitConditionRemoved)
	}
	return fmt.Errorf("failed to remove container %.12s: %w", id, errors.New(d.errorText(err)))
}

// parseTime parses one of the engine's timestamps. The engine's value for "never" becomes the zero time.
func parseTime(s string) time.Time {
	t, err := time.Parse(time.RFC3339Nano, s)
	if err != nil || t.Year() <= 1 {
		return time.Time{}
	}
	return t
}
