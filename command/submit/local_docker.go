package submit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"

	"cube/command/cli"
	"cube/internal/lib/ociarchive"
)

// dockerCommand builds a docker CLI command. Unlike the Engine API, the CLI respects the user's Docker
// context, registry logins, builder and .dockerignore file.
func dockerCommand(ctx context.Context, s *cli.Session, args ...string) (*exec.Cmd, error) {
	cmd := exec.CommandContext(ctx, "docker", args...)
	if cmd.Err != nil {
		return nil, errors.New("the docker command is not installed. Install Docker, or create an image archive with another tool and run 'cube image push -'")
	}
	cmd.Env = s.Environ()
	return cmd, nil
}

// runDocker runs a docker command and returns its standard output.
func runDocker(ctx context.Context, s *cli.Session, args ...string) ([]byte, error) {
	cmd, err := dockerCommand(ctx, s, args...)
	if err != nil {
		return nil, err
	}
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && len(exit.Stderr) > 0 {
		err = fmt.Errorf("'docker %s' failed: %s", args[0], dockerMessage(string(exit.Stderr)))
	}
	return out, err
}

// dockerMessage turns the error output of a docker command into a single line.
func dockerMessage(stderr string) string {
	return strings.TrimPrefix(strings.Join(strings.Fields(stderr), " "), "Error response from daemon: ")
}

// saveImage exports a whole image from the local engine. The caller must close the result.
func saveImage(ctx context.Context, s *cli.Session, name string) (*ociarchive.Archive, error) {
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
		return nil, errors.New("failed to export the image from Docker: " + dockerMessage(stderr.String()))
	}
	return nil, err
}
