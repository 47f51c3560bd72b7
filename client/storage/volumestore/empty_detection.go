package volumestore

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/internal/lib/dirtree"
)

// emptyDelay is how long to wait before reporting that a volume has become empty. Some volumes, such as spool
// directories, fill and drain constantly. Without the delay, they would cause the node to re-register after almost
// every fingerprint.
const emptyDelay = 5 * time.Minute

// volumeID distinguishes a volume from an earlier one with the same name.
type volumeID struct{ name, copy string }

func idOf(v *api.NodeVolume) volumeID { return volumeID{v.Name, v.ID} }

// markEmpty sets the Empty and CopyRecord fields of each volume.
func (s *Store) markEmpty(volumes []api.NodeVolume) {
	now := time.Now()
	hadData := map[volumeID]time.Time{}
	for i := range volumes {
		v := &volumes[i]
		empty := !v.System && isEmpty(v.Path)
		s.noteFiles(v.Name, v.Path, !v.System && !empty)
		v.CopyRecord = s.record(v.Name).CopyRecord
		id := idOf(v)
		hadData[id] = s.hadData[id]
		if !empty {
			hadData[id] = now
		}
		lostItsData := v.Emptied && empty
		longEmpty := now.Sub(hadData[id]) >= emptyDelay
		v.Empty = lostItsData || longEmpty
	}
	s.hadData = hadData
}

// isEmpty reports whether dir has no data; see isData. It returns false if the directory cannot be read.
func isEmpty(dir string) bool {
	f, err := os.Open(dir)
	if err != nil {
		return false
	}
	defer f.Close()
	names, err := f.Readdirnames(4) // This is enough, because only two names are not data.
	if err != nil {
		return errors.Is(err, io.EOF)
	}
	return !slices.ContainsFunc(names, isData)
}

// holdsFile reports whether there is more than directories in dir, such as the mount point of another volume. If it
// can't tell in a moment, it returns true.
func holdsFile(dir string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	return dirtree.Walk(ctx, resolve(dir), func(parent int, name string, stat *unix.Stat_t) error {
		if stat.Mode&unix.S_IFMT != unix.S_IFDIR {
			return fs.ErrExist
		}
		return unix.Faccessat(parent, name, unix.R_OK|unix.X_OK, 0)
	}) != nil
}
