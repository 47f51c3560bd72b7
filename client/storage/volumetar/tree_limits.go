package volumetar

import (
	"fmt"
	"strings"
)

// A task decides what its directory looks like. These limits bound the memory and time that a copy takes.
const (
	maxDepth = 256
	maxPath  = 4096 // PATH_MAX; most programs can't open a longer path either
	// maxRemembered limits what a copy keeps in memory about directories and hard links. It is enough for about half a
	// million directories.
	maxRemembered = 256 << 20
)

func checkPath(name string) error {
	if len(name) > maxPath || strings.Count(name, "/") >= maxDepth {
		return fmt.Errorf("%.60q is nested too deeply: a path can have at most %d levels and %d bytes", name, maxDepth,
			maxPath)
	}
	return nil
}

func checkRemembered(bytes int) error {
	if bytes > maxRemembered {
		return fmt.Errorf("too many directories or hard links: copying them needs more than %d MiB of memory",
			maxRemembered>>20)
	}
	return nil
}
