package submit

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"cube/command/cli"
)

// Files in Docker are read through a container that never runs. That needs neither root nor a registry, and also works
// if the engine is in a virtual machine.

// walkDockerVolume visits the files of a volume, which must exist.
func walkDockerVolume(ctx context.Context, s *cli.Session, name string, visit entryVisitor) error {
	return walkDockerMount(ctx, s, "type=volume,volume-nocopy,source="+name, visit)
}

// walkDockerMount visits the files of a mount, which is given in the syntax of --mount.
func walkDockerMount(ctx context.Context, s *cli.Session, mount string, visit entryVisitor) error {
	name := helperName()
	cmd, err := dockerCommand(ctx, s, "import", "--message="+name, "-", name)
	if err != nil {
		return err
	}
	cmd.Stdin = bytes.NewReader(make([]byte, 1024)) // an empty archive
	defer cleanUpDocker(ctx, s, "rmi", name)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("'docker import' failed (%w): %s", err, dockerMessage(string(out)))
	}
	defer cleanUpDocker(ctx, s, "rm", name)
	if err := createHelper(ctx, s, name, "--mount="+mount+",readonly,target=/files", name); err != nil {
		return err
	}
	return walkContainer(ctx, s, name, "/files", visit)
}

// walkDockerImage visits the files that a local image has in a directory.
func walkDockerImage(ctx context.Context, s *cli.Session, image, dir string, visit entryVisitor) error {
	name := helperName()
	defer cleanUpDocker(ctx, s, "rm", "--volumes", name)
	if err := createHelper(ctx, s, name, image); err != nil {
		return err
	}
	return walkContainer(ctx, s, name, dir, visit)
}

func helperName() string { return "cube-import-" + strings.ToLower(rand.Text()) }

func createHelper(ctx context.Context, s *cli.Session, name string, args ...string) error {
	create := []string{"create", "--name=" + name, "--network=none", "--pull=never", "--entrypoint=none"}
	_, err := runDocker(ctx, s, append(create, args...)...)
	return err
}

func cleanUpDocker(ctx context.Context, s *cli.Session, args ...string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cli.CleanUpTimeout)
	defer cancel()
	_, _ = runDocker(ctx, s, args...) // What is left behind does no harm, and its name says where it is from.
}

func walkContainer(ctx context.Context, s *cli.Session, container, dir string, visit entryVisitor) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	cmd, err := dockerCommand(ctx, s, "cp", container+":"+dir, "-")
	if err != nil {
		return err
	}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	err = walkArchive(stdout, visit)
	if err != nil {
		cancel()
	}
	failure := cmd.Wait()
	outputEnded := err == nil || errors.Is(err, io.ErrUnexpectedEOF) // Otherwise, cancel has killed the command.
	if failure != nil && outputEnded {
		return fmt.Errorf("'docker cp' failed: %s", cmp.Or(dockerMessage(stderr.String()), failure.Error()))
	}
	return err
}

// walkArchive reads an archive that holds one directory, and names its entries relative to that.
func walkArchive(r io.Reader, visit entryVisitor) error {
	relative := func(name string) string {
		_, rest, _ := strings.Cut(name, "/")
		return path.Clean(rest)
	}
	archive := tar.NewReader(r)
	for {
		h, err := archive.Next()
		if err == io.EOF {
			_, err = io.Copy(io.Discard, r)
			return err
		}
		if err != nil {
			return err
		}
		h.Name = relative(h.Name)
		if h.Typeflag == tar.TypeLink {
			h.Linkname = relative(h.Linkname)
		}
		if err := visit(h, archive); err != nil {
			return err
		}
	}
}
