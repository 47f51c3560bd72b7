package volume

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"cube/internal/lib/rpc"
)

const (
	maxXattr = 64 << 10 // Linux's limit for a value, and for the list of names
	// selinuxLabel depends on the host's policy, so it isn't carried over.
	selinuxLabel = "security.selinux"
)

func readRoot(dir string) (rpc.VolumeRoot, error) {
	var stat unix.Stat_t
	if err := unix.Stat(dir, &stat); err != nil {
		return rpc.VolumeRoot{}, fmt.Errorf("failed to read %s: %w", dir, err)
	}
	root := rpc.VolumeRoot{UID: stat.Uid, GID: stat.Gid, Mode: stat.Mode & 0o7777,
		Modified: time.Unix(stat.Mtim.Unix()).UTC(), Xattrs: map[string][]byte{}}
	buffer := make([]byte, maxXattr)
	size, err := unix.Listxattr(dir, buffer)
	if errors.Is(err, unix.ENOTSUP) {
		return root, nil
	} else if err != nil {
		return root, fmt.Errorf("failed to list the extended attributes of %s: %w", dir, err)
	}
	for name := range strings.SplitSeq(string(buffer[:size]), "\x00") {
		if name == "" || name == selinuxLabel {
			continue
		}
		if size, err = unix.Getxattr(dir, name, buffer); err != nil {
			return root, fmt.Errorf("failed to read attribute %.80q of %s: %w", name, dir, err)
		}
		root.Xattrs[name] = bytes.Clone(buffer[:size])
	}
	return root, nil
}

// writeRoot gives dir exactly the given metadata. Like restic, it only sets the owner if the agent is root.
func writeRoot(dir string, root rpc.VolumeRoot) error {
	old, err := readRoot(dir)
	if os.Geteuid() == 0 {
		ownerErr := unix.Chown(dir, int(root.UID), int(root.GID))
		err = cmp.Or(err, ownerErr)
	}
	for name := range old.Xattrs {
		if _, keep := root.Xattrs[name]; !keep {
			_ = unix.Removexattr(dir, name) // Some belong to the file system, such as the ACL on NFS.
		}
	}
	for name, value := range root.Xattrs {
		if name != selinuxLabel {
			attributeErr := unix.Setxattr(dir, name, value, 0)
			err = cmp.Or(err, attributeErr)
		}
	}
	// Set as much as possible, because keepOldFiles continues after an error.
	modeErr := unix.Chmod(dir, root.Mode)
	timeErr := os.Chtimes(dir, time.Time{}, root.Modified)
	if err = cmp.Or(err, modeErr, timeErr); err != nil {
		return fmt.Errorf("failed to set the owner, mode and attributes of the volume's directory: %w", err)
	}
	return nil
}
