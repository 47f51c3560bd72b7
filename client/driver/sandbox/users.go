package sandbox

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/dirtree"
)

const (
	// Neither useradd nor systemd hands out these IDs. See https://systemd.io/UIDS-GIDS.
	firstID, idCount = 0x70010000, 0xfe0000
	// userName is what a sandbox calls its own user and group.
	userName = "task"
	// idLease is how long an ID stays reserved without a process. No start takes that long.
	idLease = 24 * time.Hour
	// expiredFile was last written when the leases were last checked.
	expiredFile = "expired"
)

// sandboxUsers hands out user IDs. Its directory has a symbolic link from each reserved ID to its holder. The search
// for a free ID starts at a hash, so holders usually get their old ID back, and agents on one machine rarely collide.
type sandboxUsers struct{ dir, node string }

// sandboxUser is who a sandbox runs as. The group stands for the namespace, whose jobs can share volumes.
type sandboxUser struct{ uid, gid int }

func hashID(text string) int {
	sum := sha256.Sum256([]byte(text))
	return firstID + int(binary.BigEndian.Uint32(sum[:])%idCount)
}

func isSandboxID(id uint32) bool { return id >= firstID && id < firstID+idCount }

// reserveFor reserves the user of an instance.
func (u sandboxUsers) reserveFor(c *driver.Config) (sandboxUser, error) {
	uid, err := u.reserve(cmp.Or(c.CallerTask(), c.Job))
	if err != nil {
		return sandboxUser{}, fmt.Errorf("failed to reserve a user ID: %w", err)
	}
	return sandboxUser{uid, hashID(api.NamespaceOf(c.Job))}, nil
}

func (u sandboxUsers) reserve(holder string) (int, error) {
	if err := os.MkdirAll(u.dir, 0o700); err != nil {
		return 0, err
	}
	lock, err := os.Open(u.dir)
	if err != nil {
		return 0, err
	}
	defer lock.Close()
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
		return 0, err
	}
	u.expire()
	for attempt := 0; ; attempt++ {
		id := hashID(fmt.Sprintln(u.node, holder, attempt))
		link := filepath.Join(u.dir, strconv.Itoa(id))
		if err := os.Symlink(holder, link); !errors.Is(err, fs.ErrExist) {
			return id, err
		}
		have, err := os.Readlink(link)
		if err != nil {
			return id, err
		}
		if have == holder {
			return id, unix.Lutimes(link, nil)
		}
	}
}

// expire frees the IDs that have no process and whose lease is over. Errors only delay that.
func (u sandboxUsers) expire() {
	recent := func(name string) bool {
		i, err := os.Lstat(filepath.Join(u.dir, name))
		return err == nil && time.Since(i.ModTime()) < idLease
	}
	if recent(expiredFile) {
		return
	}
	processes, err := os.ReadDir("/proc")
	if err != nil {
		return
	}
	if err := os.WriteFile(filepath.Join(u.dir, expiredFile), nil, 0o600); err != nil {
		return
	}
	running := map[string]bool{}
	for _, p := range processes {
		var stat unix.Stat_t
		if unix.Stat("/proc/"+p.Name(), &stat) == nil {
			running[fmt.Sprint(stat.Uid)] = true
		}
	}
	links, _ := os.ReadDir(u.dir)
	for _, l := range links {
		if !running[l.Name()] && !recent(l.Name()) {
			_ = os.Remove(filepath.Join(u.dir, l.Name()))
		}
	}
}

// takeFiles gives the user its home, its secret files and its volumes. Directories from the node's configuration are
// the operator's business.
func (u sandboxUser) takeFiles(ctx context.Context, c *driver.Config, home string) error {
	for _, f := range c.Files {
		if err := os.Chown(f.Path, u.uid, u.gid); err != nil {
			return fmt.Errorf("cannot set the owner of %s: %w", f.Destination, err)
		}
	}
	for _, v := range c.Volumes {
		if v.Configured || v.ReadOnly {
			continue
		}
		if err := u.takeVolume(ctx, v.Path); err != nil {
			return fmt.Errorf("cannot set the owner of the files in %s: %w", v.Destination, err)
		}
	}
	return dirtree.Walk(ctx, home, func(dir int, name string, _ *unix.Stat_t) error {
		return unix.Fchownat(dir, name, u.uid, u.gid, unix.AT_SYMLINK_NOFOLLOW)
	})
}

// takeVolume takes over the files of other sandbox users, such as the user that the job had on another node. It skips
// the files of containers, because these may still be running. It changes the top directory last, so that its owner
// shows that the work is done.
func (u sandboxUser) takeVolume(ctx context.Context, path string) error {
	var top unix.Stat_t
	if err := unix.Stat(path, &top); err != nil || int(top.Uid) == u.uid {
		return err
	}
	err := dirtree.Walk(ctx, path+"/.", func(dir int, name string, stat *unix.Stat_t) error {
		ofOtherSandbox := isSandboxID(stat.Uid) && int(stat.Uid) != u.uid
		if dir == unix.AT_FDCWD || !ofOtherSandbox {
			return nil
		}
		if err := unix.Fchownat(dir, name, u.uid, u.gid, unix.AT_SYMLINK_NOFOLLOW); !errors.Is(err, unix.ENOENT) {
			return err
		}
		return nil
	})
	if err != nil {
		return err
	}
	unclaimed := top.Uid == 0 && top.Mode&0o777 == 0o777
	if !unclaimed && !isSandboxID(top.Uid) {
		return nil
	}
	return os.Chown(path, u.uid, u.gid)
}
