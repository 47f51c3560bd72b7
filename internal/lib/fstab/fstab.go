// Package fstab reads the files that list what should be mounted, and what is.
package fstab

import (
	"os"
	"path/filepath"
	"strings"

	"cube/internal/lib/atomicfile"
)

// MountPoint returns the innermost mount point of a directory in a file like fstab(5), or "" for the root.
func MountPoint(table, directory string) (found string) {
	text, _ := os.ReadFile(table) // A container has no fstab.
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) > 1 && fields[0][0] != '#' {
			point := filepath.Clean(strings.ReplaceAll(fields[1], `\040`, " "))
			if strings.HasPrefix(directory+"/", point+"/") && len(point) > len(found) {
				found = point
			}
		}
	}
	return found
}

// Add appends a mount point to a file for MountPoint, which need not exist.
func Add(table, point string) error {
	text, _ := os.ReadFile(table)
	return atomicfile.Write(table, append(text, "data "+strings.ReplaceAll(point, " ", `\040`)+"\n"...))
}
