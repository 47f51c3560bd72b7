// Package version identifies this build of Cube.
package version

import (
	"runtime/debug"
	"time"
)

// These are variables rather than constants so that release builds can set them with the linker's -X flag. They are
// never modified at run time.
var (
	// Number is the version of this build. Release versions have no "-dev" suffix.
	Number = "0.2.0-dev"

	commit string
	date   string // RFC 3339
)

// Source is the commit that a binary was built from.
type Source struct {
	Commit   string    // empty if the binary was built outside of a Git repository
	Date     time.Time // commit date, used instead of the build date so that builds are reproducible
	Modified bool      // The working tree had uncommitted changes.
}

// BuiltFrom returns the source of this binary. Releases are built from an export of the repository and get this
// information from the linker. In other builds, the go command records it.
func BuiltFrom() Source {
	settings := map[string]string{"vcs.revision": commit, "vcs.time": date}
	if info, ok := debug.ReadBuildInfo(); ok && commit == "" {
		for _, s := range info.Settings {
			settings[s.Key] = s.Value
		}
	}
	committed, _ := time.Parse(time.RFC3339, settings["vcs.time"]) // The zero time means unknown.
	return Source{Commit: settings["vcs.revision"], Date: committed, Modified: settings["vcs.modified"] == "true"}
}
