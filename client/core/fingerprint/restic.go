package fingerprint

import (
	"os"
	"time"

	"cube/internal/lib/restic"
	"cube/internal/lib/resticversion"
)

// resticRetry is how long to wait before asking a restic again that didn't tell its version.
const resticRetry = 10 * time.Minute

// foundRestic describes the node's restic program.
type foundRestic struct {
	path     string      // "" if it is not installed
	file     os.FileInfo // as of the time when it was asked for its version
	outdated string      // its version, if that is too old
	failedAt time.Time   // zero if it has answered
}

// findRestic only runs the program if it isn't the one that was found before.
func (n *Node) findRestic(before foundRestic) foundRestic {
	path, err := restic.Find(n.cfg.Restic)
	if err != nil || n.cfg.Restic != nil {
		return foundRestic{path: path}
	}
	file, err := os.Stat(path)
	if err != nil {
		return foundRestic{}
	}
	retry := !before.failedAt.IsZero() && time.Since(before.failedAt) > resticRetry
	if path == before.path && sameProgram(file, before.file) && !retry {
		return before
	}
	output, err := n.cfg.ResticVersion(path)
	if err != nil {
		n.cfg.Log.Warn("failed to get the version of restic", "path", path, "error", err)
		return foundRestic{path: path, file: file, failedAt: time.Now()}
	}
	return foundRestic{path: path, file: file, outdated: resticversion.Outdated(output)}
}

func sameProgram(a, b os.FileInfo) bool {
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}
