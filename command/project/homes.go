package project

import (
	"os"
	"os/user"
	"path/filepath"
	"slices"
)

// homes lists home directories. $HOME alone is not enough, because sudo and CI systems change it.
type homes []string

func findHomes() homes {
	h := homes{"/root"}
	if dir, err := os.UserHomeDir(); err == nil {
		h = append(h, dir)
	}
	if u, err := user.Current(); err == nil {
		h = append(h, u.HomeDir)
	}
	if u, err := user.Lookup(os.Getenv("SUDO_USER")); err == nil {
		h = append(h, u.HomeDir)
	}
	return h
}

// include reports whether dir is one of the directories, or lies where the system keeps its users' homes.
func (h homes) include(dir string) bool {
	return isOneOf(dir, h...) || isOneOf(filepath.Join(dir, ".."), "/home", "/Users")
}

// isOneOf compares files instead of names, because links, mounts and case give a directory many names.
func isOneOf(dir string, others ...string) bool {
	info, err := os.Stat(dir)
	return err == nil && slices.ContainsFunc(others, func(path string) bool {
		other, err := os.Stat(path)
		return err == nil && os.SameFile(info, other)
	})
}
