package docker

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/container"

	"cube/client/driver"
)

// maxAccountFile limits how much of an image's /etc/passwd or /etc/group is read.
const maxAccountFile = 1 << 20

// accounts holds an image's /etc/passwd and /etc/group. A missing file is empty.
type accounts struct{ passwd, group string }

// setFileOwners gives the secret files and templates of a created container to their owners. The error is a
// driver.StartError.
func (d *Driver) setFileOwners(ctx context.Context, c *driver.Config, id string) error {
	if len(c.Files) == 0 {
		return nil
	}
	created, err := d.inspect(ctx, id)
	if err != nil {
		return retryableFailure(fmt.Errorf("failed to inspect container: %s", d.errorText(err)))
	}
	known, err := d.readAccounts(ctx, created.Image, d.name(c)+"-accounts")
	if err != nil {
		return retryableFailure(fmt.Errorf("failed to read the users of %s: %s", c.Image, d.errorText(err)))
	}
	for _, f := range c.Files {
		uid, gid, err := known.resolve(cmp.Or(f.Owner, created.Config.User, "0"))
		if err == nil {
			err = os.Chown(f.Path, uid, gid)
		}
		if errors.Is(err, fs.ErrPermission) {
			readsAgentFiles := uid == 0 || uid == os.Geteuid()
			if f.Owner == "" && readsAgentFiles {
				continue
			}
			err = errors.New("the agent must run as root to do that")
		}
		if err != nil {
			return permanentFailure(fmt.Errorf("cannot set the owner of %s: %w", f.Destination, err))
		}
	}
	return nil
}

// readAccounts reads an image's users and groups from a temporary container that never runs. The instance's own
// container won't do: to copy from it, the engine would mount its volumes on the host, following links that other tasks
// can change.
func (d *Driver) readAccounts(ctx context.Context, image, name string) (a accounts, err error) {
	ctx, cancel := d.withTimeout(context.WithoutCancel(ctx))
	defer cancel()
	if err := d.removeContainer(ctx, name, false); err != nil { // the agent may have crashed during the last attempt
		return a, err
	}
	created, err := d.engine().ContainerCreate(ctx, &container.Config{Image: image, Entrypoint: []string{"none"}},
		&container.HostConfig{NetworkMode: "none"}, nil, nil, name)
	if err != nil {
		return a, err
	}
	defer d.discard(created.ID)
	a.passwd, err = d.readFile(ctx, created.ID, "/etc/passwd")
	if err != nil {
		return a, err
	}
	a.group, err = d.readFile(ctx, created.ID, "/etc/group")
	return a, err
}

// readFile returns the start of a file in a container, or "" if there is no such file.
func (d *Driver) readFile(ctx context.Context, id, path string) (string, error) {
	archive, stat, err := d.engine().CopyFromContainer(ctx, id, path)
	if err == nil && stat.LinkTarget != "" { // the engine has resolved the whole chain of links
		archive.Close()
		archive, _, err = d.engine().CopyFromContainer(ctx, id, stat.LinkTarget)
	}
	if isNotFound(err) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	defer archive.Close()
	file := tar.NewReader(archive)
	if _, err := file.Next(); err != nil {
		return "", err
	}
	text, err := io.ReadAll(io.LimitReader(file, maxAccountFile))
	return string(text), err
}

// resolve returns the IDs for "user" or "user:group". As in "docker run --user", the group defaults to the user's
// primary group, or to root's if the image doesn't know the user.
func (a accounts) resolve(owner string) (uid, gid int, err error) {
	user, group, _ := strings.Cut(owner, ":")
	uid, fields := findAccount(a.passwd, user)
	if uid < 0 {
		return 0, 0, fmt.Errorf("the image has no user %q", user)
	}
	if group == "" && len(fields) > 3 {
		group = fields[3]
	}
	gid, _ = findAccount(a.group, cmp.Or(group, "0"))
	if gid < 0 {
		return 0, 0, fmt.Errorf("the image has no group %q", group)
	}
	return uid, gid, nil
}

// findAccount looks up a name or an ID in /etc/passwd or /etc/group. It returns the ID, which is -1 for an unknown
// name, and the fields of the matching line, if any.
func findAccount(file, account string) (id int, fields []string) {
	key := 0 // the field to compare
	if parseID(account) >= 0 {
		key = 2
	}
	for line := range strings.Lines(file) {
		if fields := strings.Split(strings.TrimSpace(line), ":"); len(fields) > 2 && fields[key] == account {
			return parseID(fields[2]), fields
		}
	}
	return parseID(account), nil
}

// parseID returns -1 unless text is a user or group ID.
func parseID(text string) int {
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return -1
	}
	return int(n)
}
