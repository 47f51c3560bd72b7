package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"cube/fsm"
	"cube/internal/lib/atomicfile"
	"cube/internal/lib/fstab"
	"cube/internal/lib/signal"
)

const (
	markerName = ".cube-store"
	maxMarker  = 1 << 10 // bytes
)

// diskMarker tells a backup directory from the mount point that remains when its disk is gone. The directory has a
// file with a random ID, and the server records the IDs that it has seen in its own data directory.
//
// From then on, the file must exist. An unknown ID is accepted, because another server may have started a new disk. An
// earlier ID is not: it reappears when a disk is unmounted from a directory that was used without it before. An empty
// file is the operator's request to use the directory as it is. A nil diskMarker accepts everything.
type diskMarker struct {
	mu     sync.Mutex // held while the files are in use
	record string     // the file with the digests of the IDs, oldest first

	agentDir      string // the agent's data directory, in which no store may be; optional
	fstab, mounts string // the files that list what should be mounted, and what is
}

func newDiskMarker(dataDir, directory string) *diskMarker {
	pathDigest := digest([]byte(filepath.Clean(directory)))
	record := filepath.Join(dataDir, "backup-disk-"+pathDigest[:16])
	return &diskMarker{record: record, fstab: "/etc/fstab", mounts: "/proc/self/mounts"}
}

// admit fails if root isn't on the expected disk, and records a new ID. Its errors never wrap fs.ErrNotExist.
func (m *diskMarker) admit(root *os.Root) error {
	if m == nil {
		return nil
	}
	if m.inAgentDir(root.Name()) {
		return errors.New("the directory is inside the agent's data directory: choose one on another disk")
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	text, err := os.ReadFile(m.record)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	seen := strings.Fields(string(text))
	id, err := readMarker(root)
	missing := errors.Is(err, fs.ErrNotExist)
	position := slices.Index(seen, digest(id))
	vanished := missing && len(seen) > 0
	isEarlierID := position >= 0 && position < len(seen)-1
	switch {
	case err != nil && !missing:
		return fmt.Errorf("cannot read %s: %w", markerName, withoutPath(err))
	case vanished, isEarlierID:
		return fmt.Errorf("the directory's disk is not mounted or was replaced: mount it, or run 'truncate -s 0 %s' in the directory to start over on a new disk", markerName)
	case missing:
		return m.checkNew(root)
	case len(id) == 0, position >= 0:
		return nil
	}
	if err := atomicfile.Write(m.record, fmt.Appendln(text, digest(id))); err != nil {
		return fmt.Errorf("failed to write to the server's data directory: %v", withoutPath(err))
	}
	return nil
}

func (m *diskMarker) inAgentDir(directory string) bool {
	return m.agentDir != "" && strings.HasPrefix(resolved(directory)+"/", resolved(m.agentDir)+"/")
}

// resolved follows the symbolic links in a path, if it can.
func resolved(path string) string {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	return path
}

// checkNew fails unless a directory without a marker may become a store. The settings come from another computer, and
// must not give access to the server's other files.
func (m *diskMarker) checkNew(root *os.Root) error {
	if err := m.checkMounted(resolved(root.Name())); err != nil {
		return err
	}
	entries, err := fs.ReadDir(root.FS(), ".")
	if err != nil {
		return fmt.Errorf("cannot read the directory: %v", withoutPath(err))
	}
	// Another server may be marking the directory right now.
	marked := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == markerName })
	used := slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		return e.Name() != "lost+found" && !strings.HasPrefix(e.Name(), atomicfile.TempPrefix)
	})
	if used && !marked {
		return fmt.Errorf("the directory has other files: choose an empty one. If it is a copy of a store, run 'touch %s' in it", markerName)
	}
	return nil
}

// checkMounted fails if the directory belongs on a disk that isn't mounted. A new server has nothing else to go by.
func (m *diskMarker) checkMounted(directory string) error {
	want := fstab.MountPoint(m.fstab, directory)
	mounted := fstab.MountPoint(m.mounts, directory)
	if len(want) > len(mounted) { // Both paths contain the directory, so the longer one is nested in the other.
		return fmt.Errorf("the directory's disk is not mounted: mount %s, or remove it from %s", want, m.fstab)
	}
	return nil
}

// create gives the directory an ID, unless it has one. The directory must have been admitted.
func (m *diskMarker) create(root *os.Root) error {
	if m == nil {
		return nil
	}
	id, err := readMarker(root)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if len(id) > 0 { // Another server may have written it since then.
		return m.admit(root)
	}
	if err := atomicfile.CopyIn(root, markerName, strings.NewReader(rand.Text()+"\n")); err != nil {
		return err
	}
	return m.admit(root)
}

func readMarker(root *os.Root) ([]byte, error) {
	f, err := root.Open(markerName)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return readAtMost(f, maxMarker)
}

// MarkDisks marks the backup directories until ctx is done. Every server must run it. A follower has to record the
// disk's ID now, so that it notices if the disk is missing when it becomes the leader.
func (s *Service) MarkDisks(ctx context.Context) error {
	for ctx.Err() == nil {
		changed := s.replica.Watch(fsm.WatchKey{Table: fsm.TableSettings})
		for _, t := range s.Targets() {
			// A call that is still running either marks the disk too, or is blocked like this one would be.
			if d, ok := t.Store.(*directory); ok && len(d.busy) == 0 {
				limited, cancel := untilStalled(ctx, listTimeout)
				_ = d.change(limited, func(*os.Root) error { return nil }) // The next backup reports the error.
				cancel()
			}
		}
		signal.Wait(ctx, changed, time.Now().Add(retryDelay))
	}
	return nil
}
