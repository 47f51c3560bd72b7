package command

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os/exec"
	"strings"

	"cube/internal/ociarchive"
)

// dockerCommand builds a docker CLI command. Unlike the Engine API, the CLI respects the user's Docker
// context, registry logins, builder and .dockerignore file.
func dockerCommand(ctx context.Context, s *session, args ...string) (*exec.Cmd, error) {
	cmd := exec.CommandContext(ctx, "docker", args...)
	if cmd.Err != nil {
		return nil, errors.New("the docker command is not installed. Install Docker, or create an image archive " +
			"with another tool and run 'cube image push -'")
	}
	cmd.Env = s.Environ()
	return cmd, nil
}

// saveImage exports an image from the local engine. The caller must close the result.
func saveImage(ctx context.Context, s *session, name string) (*ociarchive.Archive, error) {
	cmd, err := dockerCommand(ctx, s, "save", "--", name)
	if err != nil {
		return nil, err
	}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	archive, err := ociarchive.Read(stdout)
	if err == nil {
		// The exit status can be ignored, because everything that is uploaded is checked against its digest.
		_, _ = io.Copy(io.Discard, stdout)
		_ = cmd.Wait()
		return archive, nil
	}
	stdout.Close() // This terminates the command if it is still writing.
	if cmd.Wait() != nil && stderr.Len() > 0 {
		text := strings.TrimPrefix(strings.Join(strings.Fields(stderr.String()), " "), "Error response from daemon: ")
		return nil, errors.New("failed to export the image from Docker: " + text)
	}
	return nil, err
}
