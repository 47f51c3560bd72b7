package submit

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"cube/command/cli"
)

// engineQueryTimeout limits a question to the local Docker engine.
const engineQueryTimeout = 2 * time.Minute

// localContainer is a container of the local Docker engine, as 'docker inspect' describes it.
type localContainer struct {
	Name   string
	Image  string
	Config struct{ Labels map[string]string }
	Mounts []localMount
}

// localMount is a volume or a host path in a localContainer.
type localMount struct {
	Name        string // of the volume; "" for a host path
	Source      string
	Destination string
	RW          bool
}

// listDocker runs a docker command that prints names. A computer without an engine that the user can reach has none.
func listDocker(ctx context.Context, s *cli.Session, args ...string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, engineQueryTimeout)
	defer cancel()
	out, err := runDocker(ctx, s, args...)
	if err == nil {
		return strings.Fields(string(out)), nil
	}
	_, unreachable := runDocker(ctx, s, "version")
	switch {
	case ctx.Err() != nil:
		return nil, fmt.Errorf("no answer from Docker on this computer: %w", ctx.Err())
	case unreachable != nil && strings.Contains(unreachable.Error(), "permission denied"):
		fmt.Fprintln(s.Stderr, "Warning: you may not use Docker on this computer, so Cube can't see its containers and volumes")
		return nil, nil
	case unreachable != nil:
		return nil, nil
	}
	return nil, err
}

// localContainers returns the containers that 'docker ps' lists with the given flags.
func localContainers(ctx context.Context, s *cli.Session, flags ...string) (found []localContainer, _ error) {
	ids, err := listDocker(ctx, s, append([]string{"ps", "--quiet"}, flags...)...)
	if len(ids) == 0 {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, engineQueryTimeout)
	defer cancel()
	out, err := runDocker(ctx, s, append([]string{"container", "inspect"}, ids...)...)
	// A container may have been removed in the meantime. Docker then fails, but still prints the other containers.
	if err != nil && !strings.Contains(strings.ToLower(err.Error()), "no such") {
		return nil, err
	}
	err = json.Unmarshal(out, &found)
	return found, err
}

// refuseRunningWriter fails if a running container of the local Docker engine can write to dir, or to a part of it. A
// copy of files that are being written may be corrupt, and misses what is written later.
func refuseRunningWriter(ctx context.Context, s *cli.Session, dir string) error {
	return refuseWriterOf(ctx, s, dir, func(m localMount) bool { return m.overlaps(dir) })
}

func refuseWriterOf(ctx context.Context, s *cli.Session, what string, reaches func(localMount) bool) error {
	running, err := localContainers(ctx, s)
	if err != nil {
		return fmt.Errorf("failed to check whether a container writes to %s: %w", what, err)
	}
	for _, c := range running {
		if slices.ContainsFunc(c.Mounts, func(m localMount) bool { return m.RW && reaches(m) }) {
			return fmt.Errorf("container %s is running and can write to %s, so a copy could be corrupt. Stop it first: %s",
				c.name(), what, c.stopCommand())
		}
	}
	return nil
}

func (c *localContainer) name() string { return strings.TrimPrefix(c.Name, "/") }

// composeProjectLabel is set on the containers of a Compose project.
const composeProjectLabel = "com.docker.compose.project"

func (c *localContainer) stopCommand() string {
	if job := c.Config.Labels["cube.job"]; job != "" {
		return "cube stop " + job
	}
	if project := c.Config.Labels[composeProjectLabel]; project != "" {
		return "docker compose -p " + project + " stop"
	}
	return "docker stop " + c.name()
}

// overlaps reports whether the mount is the path, or is above or below it. A mount of / doesn't count, because only
// monitoring tools use that.
func (m localMount) overlaps(path string) bool {
	source := m.Source
	if rest, ok := strings.CutPrefix(source, "/host_mnt/"); ok { // Docker Desktop's view of the computer
		source = "/" + rest
	}
	if source == "" || source == "/" {
		return false
	}
	a, b := physicalPath(source)+string(filepath.Separator), physicalPath(path)+string(filepath.Separator)
	return strings.HasPrefix(a, b) || strings.HasPrefix(b, a)
}

// physicalPath makes a path absolute, and resolves its links as far as the user may read them.
func physicalPath(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(physicalPath(parent), filepath.Base(path))
	}
	return path
}
