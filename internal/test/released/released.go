// Package released lets tests compare this build with the first release.
//
// testdata has what the documentation of that release shows. Never edit or regenerate it. If a change breaks a part of
// it on purpose, add an exception, and put the upgrade step into the changelog.
package released

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Commit counts as the first release.
const Commit = "21961ab588a40dc10b4e3ec24efb9162a06b839c"

// Source checks Commit out in a temporary directory, and returns that. It needs the repository's history.
func Source(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	// The release tool asks Git for the commit and its date, so an archive won't do.
	const script = `git clone --quiet --shared --no-checkout "$0" "$1" && git -C "$1" checkout --quiet "$2"`
	if out, err := exec.Command("sh", "-c", script, repository(t), dir, Commit).CombinedOutput(); err != nil {
		t.Fatalf("this test builds commit %.8s, and needs it in the history. In a shallow clone, run 'git fetch --unshallow': %v: %s",
			Commit, err, out)
	}
	return dir
}

// repository returns the directory with go.mod.
func repository(t *testing.T) string {
	t.Helper()
	dir, err := os.Getwd()
	for err == nil && dir != filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		dir = filepath.Dir(dir)
	}
	t.Fatalf("the working directory is not in the repository (%v)", err)
	return ""
}
