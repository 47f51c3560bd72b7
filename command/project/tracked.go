package project

import (
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
)

// Tracked is the part of a repository that a preview gets: the files that Git tracks, and the preview's own env file.
// Every branch can read a preview, and the rest of a working copy tends to be production's keys and data.
type Tracked struct {
	dir, envFile string
	paths        map[string]bool // with their directories
	listed       bool
	leftOut      map[string]bool // true until TakeLeftOut has returned the path
}

var errNoRepository = errors.New("a preview only gets the files that Git tracks, because others may be real data: run it in a Git repository")

// NewTracked calls list with the repository around dir, to get the relative paths of its files. envFile is a name such
// as .env.review.
func NewTracked(dir, envFile string, list func(repository string) ([]string, error)) *Tracked {
	t := &Tracked{envFile: envFile, paths: map[string]bool{}, leftOut: map[string]bool{}}
	t.dir, _ = RealPath(Repository(dir)) // A missing directory contains nothing.
	names, err := list(t.dir)
	if err != nil {
		return t // It only matters if the project reads a file.
	}
	t.listed = true
	t.paths[t.dir] = true
	for _, name := range names {
		for path := filepath.Join(t.dir, name); !t.paths[path]; path = filepath.Dir(path) {
			t.paths[path] = true
		}
	}
	return t
}

// Add admits the file that the user runs. If that is a link, it doesn't admit the target.
func (t *Tracked) Add(file string) {
	if dir, err := RealPath(filepath.Dir(file)); err == nil {
		t.paths[filepath.Join(dir, filepath.Base(file))] = true
	}
}

// TakeLeftOut returns the paths that the limit has newly refused, relative to the repository.
func (t *Tracked) TakeLeftOut() (names []string) {
	for _, path := range slices.Sorted(maps.Keys(t.leftOut)) {
		if name, err := filepath.Rel(t.dir, path); err == nil && t.leftOut[path] {
			names = append(names, name)
			t.leftOut[path] = false
		}
	}
	return names
}

// Limit makes the repository look like a fresh clone: what t lacks doesn't exist. With nil, there is no limit.
func (r *Root) Limit(t *Tracked) { r.tracked = t }

// checkTracked returns an error if the limit excludes target, and records it for TakeLeftOut.
func (r *Root) checkTracked(target string) error {
	t := r.tracked
	if t == nil || !contains(t.dir, target) {
		return nil
	}
	if t.paths[target] || filepath.Base(target) == t.envFile {
		return nil
	}
	// The user can allow an untracked path, such as a build's output. The path must itself be untracked and inside the
	// repository, so allowing ".." doesn't count. Its parent directories are allowed too, but not their other files.
	admitsTarget := func(allowed string) bool {
		overlapsTarget := contains(allowed, target) || contains(target, allowed)
		untracked := !t.paths[allowed] && contains(t.dir, allowed)
		return overlapsTarget && untracked
	}
	if slices.ContainsFunc(r.allowed, admitsTarget) {
		return nil
	}
	if !t.listed {
		return errNoRepository
	}
	if _, known := t.leftOut[target]; !known {
		t.leftOut[target] = true
	}
	return &Refusal{Path: target, reason: "a preview only gets the files that Git tracks", cause: fs.ErrNotExist}
}
