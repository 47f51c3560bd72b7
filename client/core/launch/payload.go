package launch

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/atomicfile"
)

// payloadVariable is the environment variable that contains the path of the payload file.
const payloadVariable = "CUBE_PAYLOAD_FILE"

// payloadDir returns the payload directory within the given allocation directory.
func payloadDir(allocation string) string { return filepath.Join(allocation, "dispatch") }

// writePayload writes a dispatched job's payload to the file specified by the task, if any. The file is created even if
// the payload is empty, so programs can assume it exists. A crash never leaves a partial file. Concurrent calls for the
// same allocation are safe because they write the same content.
func writePayload(allocation string, j *api.Job, t *api.Task) error {
	if t.DispatchPayload == nil || j.Dispatched == nil {
		return nil
	}
	dir := payloadDir(allocation)
	file := filepath.Join(dir, t.DispatchPayload.File)
	if err := replaceFile(allocation, dir, file, j.Dispatched.Payload); err != nil {
		return fmt.Errorf("failed to write payload to %s: %w", file, err)
	}
	return nil
}

// mountPayload returns the mount for a dispatched job's payload, and adds the file's path to env. Programs that run on
// the host need no mount.
func mountPayload(j *api.Job, t *api.Task, allocation string, env map[string]string) (volumes []driver.Volume) {
	if t.DispatchPayload == nil || j.Dispatched == nil {
		return nil
	}
	where := payloadDir(allocation)
	if !api.TraitsOf(t.Driver).HostFiles {
		volumes = []driver.Volume{{Name: "dispatch", Path: where, Destination: api.PayloadDirectory, ReadOnly: true}}
		where = api.PayloadDirectory
	}
	env[payloadVariable] = path.Join(where, t.DispatchPayload.File)
	return volumes
}

// replaceFile writes content to the named file in dir, unless the file is already up to date. Temporary files are
// created in tmp, which is not visible to the instance.
func replaceFile(tmp, dir, file string, content []byte) error {
	// The file is world-readable because the container may run as any user. Other users on the host still can't read
	// it, since only the agent can access the parent directory.
	const dirMode, fileMode = 0o755, 0o644
	if old, err := os.ReadFile(file); err == nil && bytes.Equal(old, content) {
		return nil
	}
	if err := os.MkdirAll(dir, dirMode); err != nil {
		return err
	}
	return atomicfile.Replace(file, tmp, func(f *os.File) error {
		_, err := f.Write(content)
		// The umask may have removed some permissions.
		return errors.Join(err, f.Chmod(fileMode), os.Chmod(dir, dirMode))
	})
}
