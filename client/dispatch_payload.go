package client

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"cube/api"
)

// payloadVariable is the environment variable that contains the path of the payload file.
const payloadVariable = "CUBE_PAYLOAD_FILE"

// payloadDir returns the directory of the payload file, given the allocation's directory.
func payloadDir(allocation string) string { return filepath.Join(allocation, "dispatch") }

// writePayload writes the payload of a dispatched job to the file that the task specifies, if any. The file also exists
// if the payload is empty, so programs don't have to check for it. After a crash, the file is either complete or
// missing. Concurrent calls for the same allocation are safe, because they write the same content.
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

// replaceFile writes a file in dir, unless it already has this content. Temporary files are created in tmp, which is
// not visible to the instance.
func replaceFile(tmp, dir, file string, content []byte) error {
	// The file is readable by any user, because the program in the container may run as any user. Other users of the
	// machine have no access, because only the agent can enter the parent directory.
	const dirMode, fileMode = 0o755, 0o644
	if old, err := os.ReadFile(file); err == nil && bytes.Equal(old, content) {
		return nil
	}
	if err := os.MkdirAll(dir, dirMode); err != nil {
		return err
	}
	f, err := os.CreateTemp(tmp, "dispatch-")
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	// The umask may have removed some permissions.
	err = errors.Join(err, f.Chmod(fileMode), os.Chmod(dir, dirMode), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), file)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}
