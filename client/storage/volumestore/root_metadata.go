package volumestore

import (
	"cmp"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"cube/client/storage/volumetar"
	"cube/internal/protocol/rpc"
)

func readRoot(dir string) (rpc.VolumeRoot, error) {
	var stat unix.Stat_t
	if err := unix.Stat(dir, &stat); err != nil {
		return rpc.VolumeRoot{}, fmt.Errorf("failed to read %s: %w", dir, err)
	}
	attributes, err := volumetar.ReadAttributes(resolve(dir))
	root := rpc.VolumeRoot{UID: stat.Uid, GID: stat.Gid, Mode: stat.Mode & 0o7777,
		Modified: time.Unix(stat.Mtim.Unix()).UTC(), Xattrs: attributes}
	if err != nil {
		return root, fmt.Errorf("%s: %w", dir, err)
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
		if name != volumetar.SELinuxLabel {
			attributeErr := unix.Setxattr(dir, name, value, 0)
			err = cmp.Or(err, attributeErr)
		}
	}
	// Set as much as possible, because keepOldFiles continues after an error.
	modeErr := unix.Chmod(dir, root.Mode)
	timeErr := os.Chtimes(dir, time.Time{}, root.Modified)
	err = cmp.Or(err, modeErr, timeErr)
	if err != nil {
		return fmt.Errorf("failed to set the owner, mode and attributes of the volume's directory: %w", err)
	}
	return nil
}
