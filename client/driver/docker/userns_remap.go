package docker

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/docker/docker/api/types/system"

	"cube/api/wording"
	"cube/client/driver"
)

// hasUsernsRemap reports whether the engine shifts the IDs of its containers' users. Cube doesn't support that, because
// it gives volumes, secret files and seeds the owners that the containers see.
func hasUsernsRemap(info system.Info) bool {
	return slices.Contains(info.SecurityOptions, "name=userns")
}

// blameUsernsRemap names the setting in the error of a start that has failed because of it.
func (d *Driver) blameUsernsRemap(ctx context.Context, err error) error {
	failed, ok := errors.AsType[*driver.StartError](err)
	if !ok {
		return err
	}
	if !hasText(err, "cannot be mapped") && !hasText(err, "user namespaces are enabled") {
		return err
	}
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	if info, infoErr := d.engine().Info(ctx); infoErr != nil || !hasUsernsRemap(info) {
		return err
	}
	blamed := *failed
	blamed.Permanent = true
	blamed.Err = fmt.Errorf("%s: %w", wording.UsernsRemap, failed.Err)
	return &blamed
}
