package project

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/patternmatcher"
	"github.com/moby/patternmatcher/ignorefile"

	"cube/api/textfile"
)

const ignoreFile = ".dockerignore"

// Build is a temporary copy of the files that 'docker build' may read.
//
// Docker never gets the project's own directory. An ignore file wouldn't confine it, because a Dockerfile can choose a
// frontend that disregards the file. An archive on standard input would have to contain the Dockerfile, which
// 'COPY . .' would then put into the image.
type Build struct {
	Context, Dockerfile string
	LeftOut             []string // what the project may not read, although its ignore file admits it

	root    *Root
	temp    string
	ignored *patternmatcher.PatternMatcher
}

// CopyBuild copies a build's context and Dockerfile, with hard links where possible. The caller must close the result.
func (r *Root) CopyBuild(ctx context.Context, dir, dockerfile string) (*Build, error) {
	dir, err := r.Resolve(dir)
	if err != nil {
		return nil, err
	}
	temp, err := os.MkdirTemp("", "cube-build-")
	if err != nil {
		return nil, err
	}
	// BuildKit recognizes a context by its base name, and then only transfers what has changed.
	b := &Build{root: r, temp: temp, Context: filepath.Join(temp, "context", filepath.Base(dir)),
		Dockerfile: filepath.Join(temp, "file", filepath.Base(dockerfile))}
	err = b.copyInstructions(dir, dockerfile)
	if err == nil {
		err = b.copyContext(ctx, dir)
	}
	if err != nil {
		b.Close()
		return nil, err
	}
	return b, nil
}

// Close removes the copy.
func (b *Build) Close() { _ = os.RemoveAll(b.temp) }

// RemoveFunc takes the files for which unwanted returns true out of the copy, and returns their names within the
// context. The project keeps them.
func (b *Build) RemoveFunc(unwanted func(path string, entry fs.DirEntry) bool) (names []string, err error) {
	err = filepath.WalkDir(b.Context, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !unwanted(path, entry) {
			return err
		}
		name, _ := filepath.Rel(b.Context, path) // WalkDir only visits what is below the context.
		names = append(names, name)
		return os.Remove(path)
	})
	return names, err
}

// copyInstructions copies the Dockerfile and the ignore files. Docker would follow links there, so they become regular
// files. As in BuildKit, the Dockerfile's own ignore file replaces that of the context.
func (b *Build) copyInstructions(dir, dockerfile string) error {
	contextErr := os.MkdirAll(b.Context, 0o700)
	dockerfileErr := os.Mkdir(filepath.Dir(b.Dockerfile), 0o700)
	if err := errors.Join(contextErr, dockerfileErr); err != nil {
		return err
	}
	if _, err := b.copyText(dockerfile, b.Dockerfile); err != nil {
		return err
	}
	var patterns []string
	ignoreFiles := []struct{ from, to string }{
		{filepath.Join(dir, ignoreFile), filepath.Join(b.Context, ignoreFile)},
		{dockerfile + ignoreFile, b.Dockerfile + ignoreFile},
	}
	for _, file := range ignoreFiles {
		text, err := b.copyText(file.from, file.to)
		if err == nil {
			patterns, err = ignorefile.ReadAll(bytes.NewReader(text))
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	var err error
	b.ignored, err = patternmatcher.New(patterns)
	if err != nil {
		return fmt.Errorf("invalid %s: %w", ignoreFile, err)
	}
	return ignoreItself(filepath.Join(b.Context, ignoreFile))
}

// ignoreItself keeps an ignore file, if there is one, out of the image. For a Dockerfile outside the context, Docker's
// legacy builder adds a random line to it, so that 'COPY . .' would give a new image each time.
func ignoreItself(path string) error {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return os.WriteFile(path, append(text, "\n"+ignoreFile+"\n"...), 0o644)
}

func (b *Build) copyText(from, to string) ([]byte, error) {
	f, err := b.root.Open(from)
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", from, err)
	}
	defer f.Close()
	text, err := io.ReadAll(f)
	if err != nil {
		return nil, err
	}
	text = textfile.Decode(text) // Docker would take an ignore file in UTF-16 for one that excludes nothing.
	return text, os.WriteFile(to, text, 0o644)
}

func (b *Build) copyContext(ctx context.Context, dir string) error {
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		name, _ := filepath.Rel(dir, path) // WalkDir only visits what is below dir.
		if name == "." || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
		ignored, patternErr := b.ignored.MatchesOrParentMatches(name)
		readableDir := err == nil && entry.IsDir()
		switch {
		case patternErr != nil:
			return fmt.Errorf("invalid %s: %w", ignoreFile, patternErr)
		case name == ignoreFile, entry.Name() == filepath.Base(b.temp): // The context may contain the copy.
			return skip(entry)
		case ignored && (!readableDir || !b.hasExceptionBelow(name)):
			return skip(entry)
		case b.root.hides(path), b.ignoredAtTop(name) && !b.root.userNames(path):
			if !ignored {
				b.LeftOut = append(b.LeftOut, path)
			}
			return skip(entry)
		case entry.Type().IsRegular() && b.root.withholds(path):
			// The namespace's own file can't take its place, because the image may be promoted to production.
			err = fmt.Errorf("%s is for the default namespace: to build it into this image, add -allow-read %[1]s", path)
		case err == nil:
			err = copyEntry(path, filepath.Join(b.Context, name))
		}
		if err != nil {
			return fmt.Errorf("%w. If the build doesn't need %s, add it to %s", err, name, ignoreFile)
		}
		return nil
	})
}

// ignoredAtTop reports whether name is an env file that the ignore file would exclude if it weren't in a subdirectory.
// Unlike in .gitignore, a line such as .env only applies to the top, which few people expect.
func (b *Build) ignoredAtTop(name string) bool {
	base := filepath.Base(name)
	if !isEnvFile(base) {
		return false
	}
	excepted := slices.ContainsFunc(b.ignored.Patterns(), func(p *patternmatcher.Pattern) bool {
		matches, _ := filepath.Match(p.String(), name)
		return p.Exclusion() && matches
	})
	ignored, _ := b.ignored.MatchesOrParentMatches(base) // The caller has already used the patterns.
	return ignored && !excepted
}

func skip(entry fs.DirEntry) error {
	if entry.IsDir() {
		return filepath.SkipDir
	}
	return nil
}

// hasExceptionBelow reports whether a pattern that starts with ! could admit a file in an ignored directory.
func (b *Build) hasExceptionBelow(dir string) bool {
	return slices.ContainsFunc(b.ignored.Patterns(), func(p *patternmatcher.Pattern) bool {
		if !p.Exclusion() {
			return false
		}
		text := p.String()
		below := strings.HasPrefix(text, dir+string(filepath.Separator))
		wildcardDir := strings.Contains(text, "**") || strings.ContainsAny(filepath.Dir(text), `*?[\`)
		return below || wildcardDir
	})
}

// copyEntry leaves out sockets, pipes and devices. Links stay links, which Docker resolves within the context.
func copyEntry(from, to string) error {
	info, err := os.Lstat(from)
	switch {
	case err != nil:
		return err
	case info.IsDir():
		if err := os.Mkdir(to, 0o700); err != nil {
			return err
		}
		return os.Chmod(to, info.Mode()|0o700)
	case info.Mode()&fs.ModeSymlink != 0:
		target, err := os.Readlink(from)
		if err != nil {
			return err
		}
		return os.Symlink(target, to)
	case !info.Mode().IsRegular():
		return nil
	}
	if err := os.Link(from, to); err != nil {
		return copyFile(from, to, info)
	}
	return nil
}

func copyFile(from, to string, info fs.FileInfo) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Chmod(info.Mode()), out.Close(), os.Chtimes(to, info.ModTime(), info.ModTime()))
}
