package volumestore

import (
	"os"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/internal/protocol/rpc"
)

// RestoreScratch restores a backup into a directory of dir that is named after the volume. The node doesn't offer that
// directory as a volume. RestoreScratch fails if the copy would take the disk space that the real volumes need.
func RestoreScratch(dir string, o rpc.RestoreOrder, fill FillFunc) error {
	var disk unix.Statfs_t
	if err := os.MkdirAll(dir, 0o711); err != nil {
		return api.Errorf(api.CodeInternal, "%w", err)
	}
	if err := unix.Statfs(dir, &disk); err != nil {
		return api.Errorf(api.CodeInternal, "%w", err)
	}
	free, total := int64(disk.Bavail)*int64(disk.Bsize), int64(disk.Blocks)*int64(disk.Bsize)
	size := o.Size
	if o.Log != nil {
		size += int64(o.Log.End - o.Log.Start)
	}
	if causesShortage(size, free-size, total) {
		return api.Errorf(api.CodeTooLarge, "a copy of volume %s (%s) would leave less than 10%% of the disk free: choose another node with -node", o.Change.Name, api.FormatBytes(size))
	}
	return New(dir, nil, nil).Restore(o, fill)
}
