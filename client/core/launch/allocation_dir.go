package launch

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"cube/api"
	"cube/client/core/state"
	"cube/client/driver"
)

// PrepareDir creates the allocation directory, including the ephemeral disk and payload. It returns "" if the client
// has no data directory.
func (r *Request) PrepareDir(data *state.Dir, t *api.Task) (string, error) {
	if data == nil {
		return "", nil
	}
	dir := data.Allocation(r.ID)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", fmt.Errorf("failed to create allocation directory: %w", err)
	}
	for i := range t.EphemeralDisks {
		if err := ensureEphemeralDisk(EphemeralDiskDir(dir, i)); err != nil {
			return "", fmt.Errorf("failed to create ephemeral disk: %w", err)
		}
	}
	return dir, writePayload(dir, r.Job, t)
}

// mountAllocationDir returns the mounts for the ephemeral disk and the payload. It also adds environment variables that
// contain their paths.
func mountAllocationDir(j *api.Job, t *api.Task, dir string, env map[string]string) (volumes []driver.Volume) {
	for i, d := range t.EphemeralDisks {
		data := EphemeralDiskDir(dir, i)
		if i == 0 {
			env["CUBE_ALLOC_DIR"] = cmp.Or(d.Destination, data)
		}
		if d.Destination != "" {
			volumes = append(volumes, driver.Volume{Name: "ephemeral_disk", Path: data, Destination: d.Destination,
				Scratch: true, NoCopy: true})
		}
	}
	return append(volumes, mountPayload(j, t, dir, env)...)
}

// ArtifactLinks returns the directory that has a link to each of an allocation's artifacts.
func ArtifactLinks(allocation string) string { return filepath.Join(allocation, "artifacts") }

// artifactsDir returns the directory in which the instance finds its artifacts.
func artifactsDir(t *api.Task, allocation string) string {
	if api.TraitsOf(t.Driver).HostFiles {
		return ArtifactLinks(allocation)
	}
	return api.ArtifactsDirectory
}

// EphemeralDiskDir returns the path of an allocation's i-th ephemeral disk, given the allocation's directory.
func EphemeralDiskDir(allocation string, i int) string {
	if i == 0 {
		return filepath.Join(allocation, "data")
	}
	return filepath.Join(allocation, fmt.Sprint("data-", i))
}

// ensureEphemeralDisk atomically creates an ephemeral disk if it does not exist.
func ensureEphemeralDisk(data string) error {
	if _, err := os.Stat(data); err == nil {
		return nil
	}
	// Create the directory under a temporary name so that it is never visible with the wrong mode.
	fresh := data + ".new"
	if err := os.Mkdir(fresh, 0o777); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := os.Chmod(fresh, 0o777); err != nil {
		// Set the mode explicitly, since the umask may have cleared some permission bits.
		return err
	}
	return os.Rename(fresh, data)
}
