package seed

import (
	"io"
	"os"
	"syscall"
)

// IsSQLite reports whether a name in a directory is a file with the header of a SQLite database. It follows no link
// out of the directory, and reports false if it can't read the file.
func IsSQLite(dir, name string) bool {
	const header = "SQLite format 3\x00"
	root, err := os.OpenRoot(dir)
	if err != nil {
		return false
	}
	defer root.Close()
	if info, err := root.Stat(name); err != nil || !info.Mode().IsRegular() {
		return false
	}
	f, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0) // A pipe in its place would block.
	if err != nil {
		return false
	}
	defer f.Close()
	start := make([]byte, len(header))
	_, err = io.ReadFull(f, start)
	return err == nil && string(start) == header
}
