package docker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/docker/docker/api/types/versions"

	"cube/api"
	"cube/api/brief"
	"cube/client/driver"
	"cube/internal/model"
)

var _ driver.EngineInspector = (*Driver)(nil)

// EngineFacts implements driver.EngineInspector.
func (d *Driver) EngineFacts(ctx context.Context, access api.NodeAccess,
	images []model.JobImage) (*model.EngineFacts, error) {
	if err := d.negotiate(ctx); err != nil {
		return nil, err
	}
	info, err := d.engine().Info(ctx)
	if err != nil {
		return nil, fmt.Errorf("failed to get Docker system info: %s", d.errorText(err))
	}
	facts := &model.EngineFacts{DefaultLogDriver: info.LoggingDriver, RuncVersion: d.runcVersion(ctx)}
	// Other engines, such as Podman, have much lower version numbers and don't fill in these fields like Docker does.
	if versions.GreaterThanOrEqualTo(info.ServerVersion, "19") {
		facts.StopsContainers = !info.LiveRestoreEnabled
		facts.NoMemoryLimit = !info.MemoryLimit
		facts.NoCPUShares = !info.CPUShares
	}
	if strings.HasPrefix(d.engine().DaemonHost(), "unix://") {
		facts.DroppingChain = droppingChain(ctx)
	}
	failures := make([]model.PullFailure, len(images))
	moved := make([]bool, len(images))
	var all sync.WaitGroup
	for i, use := range images {
		logIn := access.AllowsLogin(api.NamespaceOf(use.Job), use.Image)
		all.Go(func() { moved[i] = d.tagHasMoved(ctx, use.Image, logIn) })
		all.Go(func() {
			if err := d.checkPullable(ctx, use.Image, logIn); err != nil {
				var failed *driver.StartError
				failures[i] = model.PullFailure{JobImage: use, Error: brief.Text(err.Error(), maxPullError),
					Permanent: errors.As(err, &failed) && failed.Permanent}
			}
		})
	}
	all.Wait()
	for i, use := range images {
		if moved[i] {
			facts.MovedTags = append(facts.MovedTags, use)
		}
	}
	facts.PullFailures = slices.DeleteFunc(failures, func(f model.PullFailure) bool { return f.Error == "" })
	return facts, nil
}

func (d *Driver) runcVersion(ctx context.Context) string {
	version, _ := d.engine().ServerVersion(ctx) // the fact stays unknown
	for _, c := range version.Components {
		if c.Name == "runc" {
			return c.Version
		}
	}
	return ""
}

// maxPullError is the maximum length of a registry error message, in bytes.
const maxPullError = 300

// checkPullable checks that an image can still be pulled by fetching its manifest from the registry. It skips images
// that the driver didn't pull, since an image that was built or loaded on the node was never in a registry.
func (d *Driver) checkPullable(ctx context.Context, name string, logIn bool) error {
	local, err := d.inspectImage(ctx, name)
	if err != nil {
		return nil
	}
	if _, pulled := d.pulled.all()[local.ID]; !pulled || len(local.RepoDigests) == 0 {
		return nil
	}
	_, err = d.registryDigest(ctx, name, logIn)
	return err
}

// tagHasMoved reports whether the tag of a pinned image is known to have another digest by now.
func (d *Driver) tagHasMoved(ctx context.Context, name string, logIn bool) bool {
	tag, pin, pinned := strings.Cut(name, "@")
	if !pinned || api.IsLocalPin(pin) {
		return false
	}
	digest, err := d.registryDigest(ctx, tag, logIn)
	return err == nil && digest != pin
}
