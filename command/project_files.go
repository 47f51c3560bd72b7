package command

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"cube/api"
	"cube/jobspec"
)

// projectFiles decides which files a task file may read. A task file can come from anyone, and what it reads is sent to
// the cluster, so it only gets the files in its own directory unless the user allows more.
type projectFiles struct {
	allowed stringList
}

func (p *projectFiles) declare(f *flag.FlagSet) {
	f.Var(&p.allowed, "allow-read",
		"Let the file read this `path`, although it is outside the file's directory. Can be repeated.")
}

// reader returns the function that reads files for the task file or Compose file with the given name. For standard
// input, the project is the working directory.
func (p *projectFiles) reader(fileName string) jobspec.ReadFunc {
	dir := filepath.Dir(fileName)
	left := api.MaxSourceBytes
	return func(name string) (string, error) {
		project, err := realPath(dir)
		if err != nil {
			return "", plainPathError(err)
		}
		path, err := p.resolve(project, resolvePath(project, name))
		if err != nil {
			return "", err
		}
		text, err := readRegularFile(path, left)
		left -= len(text)
		return text, err
	}
}

// resolve follows the links in path. It fails if the result is neither in the project's directory nor allowed.
func (p *projectFiles) resolve(project, path string) (string, error) {
	path, err := realPath(path)
	if err != nil {
		return "", plainPathError(err)
	}
	contains := func(dir string) bool { return isInside(dir, path) }
	if !contains(project) && !slices.ContainsFunc(p.allowed, contains) {
		return "", fmt.Errorf("it is outside the project's directory; to read it, add -allow-read %s", shellQuote(path))
	}
	return path, nil
}

// repositoryOf returns the root of the Git repository that contains dir, or dir if there is none. Builds may read all
// of it, because task files are often kept beside the code's directory. A home directory is never a project.
func repositoryOf(dir string) string {
	home, _ := os.UserHomeDir()
	home, _ = realPath(cmp.Or(home, "/"))
	at, err := realPath(dir)
	for ; err == nil && at != home && at != filepath.Dir(at); at = filepath.Dir(at) {
		if _, err := os.Lstat(filepath.Join(at, ".git")); err == nil {
			return at
		}
	}
	return dir
}

// repeatFlags reconstructs the flags for a suggested command, with a leading space.
func (p *projectFiles) repeatFlags() string {
	var out strings.Builder
	for _, path := range p.allowed {
		out.WriteString(" -allow-read " + shellQuote(path))
	}
	return out.String()
}

// realPath returns an absolute path that contains no links.
func realPath(path string) (string, error) {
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

// isInside reports whether path, which must come from realPath, is dir or lies below it.
func isInside(dir, path string) bool {
	dir, err := realPath(dir)
	if err != nil {
		return false
	}
	relative, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(relative)
}

// readRegularFile refuses pipes and devices, because reading them may never end.
func readRegularFile(path string, limit int) (string, error) {
	info, err := os.Stat(path)
	if err != nil {
		return "", plainPathError(err)
	}
	if !info.Mode().IsRegular() {
		return "", errors.New("it is not a regular file")
	}
	f, err := openFile(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
	if err != nil {
		return "", plainPathError(err)
	}
	if len(b) > limit {
		return "", fmt.Errorf("it is too large: the limit for all files together is %d bytes", api.MaxSourceBytes)
	}
	return string(b), nil
}
