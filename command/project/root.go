// Package project opens the files of a project. A project can come from anyone, and what it reads is printed or sent to
// the cluster. It therefore only gets the files below its own directory, without .git and without the hidden entries of
// a home directory, unless the user allows more. A preview gets less: see Tracked.
//
// The package guards against hostile names and links, not against a program that changes them during a command.
package project

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Root gives access to the files of one project. Its methods take paths that are absolute or start at the working
// directory.
type Root struct {
	dir     string
	allowed []string
	homes   homes
	secret  []string // see MarkSecret
	tracked *Tracked // see Limit

	credentials []string // see MarkCredentials
	ownEnvFile  string   // see WithholdDotEnv
}

// New returns the project in dir. It may also read the allowed paths, under the same rules as its own directory. An
// allowed path doesn't count if it leads through a link that the project could have made.
func New(dir string, allowed []string) *Root {
	r := &Root{homes: findHomes()}
	r.dir, _ = RealPath(dir) // A missing directory contains nothing.
	for _, path := range allowed {
		if target, err := RealPath(path); err == nil && !r.hasProjectLink(path) {
			r.allowed = append(r.allowed, target)
		}
	}
	return r
}

// hasProjectLink reports whether the way to an existing path has a link that the project controls.
func (r *Root) hasProjectLink(path string) bool {
	// Check each prefix of the path. filepath.Dir can't provide the prefixes, because it would drop "link/..".
	for end := 1; end <= len(path); end++ {
		if end < len(path) && !os.IsPathSeparator(path[end]) {
			continue
		}
		target, err := os.Readlink(path[:end])
		if err != nil {
			continue // not a link
		}
		parent, name := filepath.Split(path[:end])
		dir, err := RealPath(parent + ".")
		if err != nil || r.controls(dir, name) {
			return true
		}
		if !filepath.IsAbs(target) {
			target = dir + string(filepath.Separator) + target
		}
		if r.hasProjectLink(target) { // The user's own link may lead to one of the project's.
			return true
		}
	}
	return false
}

// controls reports whether an entry of a directory may have come with a project. The hidden entries of a home directory
// are the user's, even if the project is right there.
func (r *Root) controls(dir, name string) bool {
	if _, found := findRepository(dir); found {
		return true
	}
	relative, err := filepath.Rel(r.dir, filepath.Join(dir, name))
	if err != nil || !filepath.IsLocal(relative) {
		return false
	}
	return relative[0] != '.' || !r.homes.include(r.dir)
}

// Repository returns the root of the Git repository that contains dir, or dir if there is none. A home directory never
// counts as a repository.
func Repository(dir string) string {
	if root, found := findRepository(dir); found {
		return root
	}
	return dir
}

func findRepository(dir string) (root string, found bool) {
	homes := findHomes()
	at, err := RealPath(dir)
	if err != nil {
		return "", false
	}
	for ; !homes.include(at) && at != filepath.Dir(at); at = filepath.Dir(at) {
		if _, err := os.Lstat(filepath.Join(at, ".git")); err == nil {
			return at, true
		}
	}
	return "", false
}

// Refusal is the error for a file that the project may not read.
type Refusal struct {
	Path   string // what the user would have to allow
	reason string
	cause  error
}

func (e *Refusal) Error() string { return e.reason }
func (e *Refusal) Unwrap() error { return e.cause }

// Resolve follows the links in path. It returns a *Refusal if the project may not read the result. If a preview can't
// read a .env, Resolve returns the preview's own env file instead. For other namespaces, see WithholdDotEnv.
func (r *Root) Resolve(path string) (string, error) {
	if r.withholds(path) {
		return r.replaceDotEnv(path)
	}
	target, err := r.confine(path)
	if err == nil {
		err = r.checkTracked(target)
	}
	previewEnvFile := r.tracked != nil && filepath.Base(path) == dotEnv
	if err != nil && previewEnvFile {
		if own, err := r.Resolve(filepath.Join(filepath.Dir(path), r.tracked.envFile)); err == nil {
			return own, nil
		}
	}
	return target, err
}

// Exists reports whether the project has a file or directory, readable or not.
func (r *Root) Exists(path string) bool {
	_, err := r.Resolve(path)
	return !errors.Is(err, fs.ErrNotExist)
}

func (r *Root) confine(path string) (string, error) {
	target, err := RealPath(path)
	if err != nil || r.UserAllows(target) {
		return target, err
	}
	if !contains(r.dir, target) {
		return "", &Refusal{Path: target, reason: "it is outside the project's directory"}
	}
	// The name counts too, because ~/.ssh may be a link to a directory that isn't hidden.
	for _, name := range []string{target, path} {
		if reason := r.whyPrivate(r.dir, name); reason != "" {
			return "", &Refusal{Path: target, reason: reason}
		}
	}
	return target, nil
}

// UserAllows reports whether one of the allowed paths covers target, which must contain no links.
func (r *Root) UserAllows(target string) bool {
	return slices.ContainsFunc(r.allowed, func(dir string) bool {
		return contains(dir, target) && r.whyPrivate(dir, target) == ""
	})
}

// userNames reports whether the user has allowed this very file, and not just a directory around it.
func (r *Root) userNames(path string) bool {
	target, err := RealPath(path)
	return err == nil && slices.Contains(r.allowed, target)
}

// whyPrivate returns a reason if the way from dir to path enters a place that holds credentials. The path to dir
// itself doesn't count, because a project may be kept in a place such as ~/.cache.
func (r *Root) whyPrivate(dir, path string) string {
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if reason := r.whyPrivateEntry(path); reason != "" {
			if target, _ := RealPath(path); !contains(target, dir) {
				return reason
			}
		}
	}
	return ""
}

// whyPrivateEntry only judges the last element of path.
func (r *Root) whyPrivateEntry(path string) string {
	name := filepath.Base(path)
	switch {
	case strings.EqualFold(name, ".git"): // Some file systems ignore case.
		return "it is part of .git, which can hold credentials"
	case name[0] == '.' && name != ignoreFile && r.homes.include(filepath.Dir(path)):
		return "it is among the hidden files of a home directory"
	}
	return ""
}

// hides reports whether a walk through a permitted directory must leave out an entry.
func (r *Root) hides(entry string) bool {
	private := r.whyPrivateEntry(entry) != "" && !r.UserAllows(entry)
	if private || r.checkTracked(entry) != nil {
		return true
	}
	return r.isCredential(entry) && !r.userNames(entry)
}

// Open opens a regular file. It refuses pipes and devices, because reading them may never end.
func (r *Root) Open(path string) (*os.File, error) { return r.open(path, os.O_RDONLY) }

func (r *Root) open(path string, flag int) (*os.File, error) {
	target, err := r.Resolve(path)
	if err != nil {
		return nil, err
	}
	if info, err := os.Stat(target); err == nil && !info.Mode().IsRegular() {
		return nil, errors.New("it is not a regular file")
	}
	return os.OpenFile(target, flag, 0)
}

// CheckNamed returns a *Refusal if a path that the user has typed looks harmless, but leads to credentials. The path
// may be anywhere. A project may have made any part of it a link.
func CheckNamed(path string, allowed ...string) error {
	r := New(".", allowed)
	target, targetErr := RealPath(path) // The links to pipes in /dev/fd have no target.
	typed, err := filepath.Abs(path)
	if targetErr != nil || err != nil {
		return err
	}
	if r.UserAllows(target) || r.whyPrivate(r.dir, typed) != "" {
		return nil // The user has allowed the target, or has openly named a private place.
	}
	if reason := r.whyPrivate(r.dir, target); reason != "" {
		return &Refusal{Path: target, reason: reason}
	}
	return nil
}

// OpenNamed opens a file that passes CheckNamed.
func OpenNamed(path string, allowed ...string) (*os.File, error) {
	if err := CheckNamed(path, allowed...); err != nil {
		return nil, err
	}
	return os.Open(path)
}

// Append adds text to a file, which it creates if necessary.
func (r *Root) Append(path, text string) error {
	if _, err := r.Resolve(filepath.Dir(path)); err != nil {
		return err
	}
	f, err := r.open(path, os.O_WRONLY|os.O_APPEND)
	if errors.Is(err, fs.ErrNotExist) {
		f, err = os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644) // O_EXCL refuses a dangling link.
	}
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}

// RealPath returns an absolute path that contains no links.
func RealPath(path string) (string, error) {
	path, err := filepath.EvalSymlinks(path)
	if err != nil || filepath.IsAbs(path) {
		return path, err
	}
	// The working directory may have been entered through a link, and then ".." is not what its name suggests.
	dir, err := os.Getwd()
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	return filepath.Join(dir, path), err
}

// contains reports whether path is dir or lies below it. Both must come from RealPath.
func contains(dir, path string) bool {
	relative, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(relative)
}
