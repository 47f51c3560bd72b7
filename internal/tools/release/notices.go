package main

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// noticesFile has the licenses of the libraries in a binary. Most of them require that it goes with every copy.
const noticesFile = "THIRD-PARTY-NOTICES.txt"

var noticeName = regexp.MustCompile(`(?i)^(licen[cs]e|copying|copyright|notice|patents)\b`)

// notices returns the content of noticesFile for Cube, including its web UI.
func (b build) notices(ctx context.Context, p platform) ([]byte, error) {
	text, err := b.goNotices(ctx, p, b.source, ".")
	if err != nil {
		return nil, err
	}
	ui, err := os.ReadFile(filepath.Join(b.source, "website", "dist", "licenses.txt"))
	return fmt.Appendf(text, "\n======== The web UI\n\n%s", ui), err
}

// goNotices returns the notices of Go and of the other modules that a program in the module at dir imports. It fails if
// one of them has none.
func (b build) goNotices(ctx context.Context, p platform, dir, program string) ([]byte, error) {
	// A module that is replaced by a local directory has no version, and is part of the program.
	const format = `{{$m := and .Module (or .Module.Replace .Module)}}
		{{- if .Standard}}Go|{{context.GOROOT}}|{{.Dir}}
		{{- else if $m.Version}}{{$m.Path}}@{{$m.Version}}|{{$m.Dir}}|{{.Dir}}{{end}}`
	env := append([]string{"CGO_ENABLED=0", "GOOS=" + p.os, "GOARCH=" + p.arch}, b.env...)
	packages, err := execute(ctx, dir, env, "go", "list", "-deps", "-buildvcs=false", "-f", format, program)
	if err != nil {
		return nil, err
	}
	files := map[string]string{} // paths by title
	for line := range strings.SplitSeq(packages, "\n") {
		fields := strings.Split(line, "|")
		module, root := fields[0], fields[1]
		found, err := findNotices(root, fields[2])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", module, err)
		}
		for _, path := range found {
			files[module+filepath.ToSlash(strings.TrimPrefix(path, root))] = path
		}
	}
	text := []byte("This program contains these libraries. 'go mod download MODULE@VERSION' gets a module's source.\n")
	for _, title := range slices.Sorted(maps.Keys(files)) {
		notice, err := os.ReadFile(files[title])
		if err != nil {
			return nil, err
		}
		text = fmt.Appendf(text, "\n======== %s\n\n%s\n", title, bytes.Trim(notice, "\n"))
	}
	return text, nil
}

// findNotices looks in a package's directory and in those above it, up to the module's root. Code that a library has
// taken from elsewhere often has its own license beside it.
func findNotices(root, dir string) (paths []string, err error) {
	for ; strings.HasPrefix(dir, root); dir = filepath.Dir(dir) {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			isText := !e.IsDir() && filepath.Ext(e.Name()) != ".go"
			if isText && noticeName.MatchString(e.Name()) {
				paths = append(paths, filepath.Join(dir, e.Name()))
			}
		}
	}
	if len(paths) == 0 {
		return nil, fmt.Errorf("no license found in %s", root)
	}
	return paths, nil
}
