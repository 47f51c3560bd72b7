package main

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"debug/buildinfo"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// component is a library in a CycloneDX document.
type component struct {
	Type    string `json:"type"`
	Name    string `json:"name"`
	Version string `json:"version"`
	URL     string `json:"purl"`
}

func library(ecosystem, name, version string) component {
	escape := strings.NewReplacer("@", "%40", "+", "%2B").Replace
	return component{"library", name, version, fmt.Sprintf("pkg:%s/%s@%s", ecosystem, escape(name), escape(version))}
}

// writePartsList writes the binary's software bill of materials in the CycloneDX 1.6 format. The serial number is
// omitted, because it would have to differ between builds.
func (b build) writePartsList(p platform, program []byte) error {
	modules, err := goModules(program)
	if err != nil {
		return err
	}
	packages, err := uiPackages(os.DirFS(filepath.Join(b.source, "website", "ui")))
	if err != nil {
		return fmt.Errorf("failed to list the web UI's libraries: %w", err)
	}
	text, err := json.MarshalIndent(object{
		"bomFormat": "CycloneDX", "specVersion": "1.6", "version": 1,
		"metadata": object{"timestamp": b.date, "component": object{
			"type": "application", "name": "cube", "version": b.version,
			"hashes": []object{{"alg": "SHA-256", "content": fmt.Sprintf("%x", sha256.Sum256(program))}}}},
		"components": append(modules, packages...),
	}, "", "  ")
	if err != nil {
		return err
	}
	return b.write(b.fileName("cube", p, "cdx.json"), append(text, '\n'))
}

// goModules returns the standard library and the modules that the linker recorded in a binary.
func goModules(program []byte) ([]component, error) {
	info, err := buildinfo.Read(bytes.NewReader(program))
	if err != nil {
		return nil, err
	}
	modules := []component{library("golang", "stdlib", strings.TrimPrefix(info.GoVersion, "go"))}
	for _, m := range info.Deps {
		m = cmp.Or(m.Replace, m)
		if !strings.HasPrefix(m.Path, "./") { // Modules replaced by a local directory are part of Cube.
			modules = append(modules, library("golang", m.Path, m.Version))
		}
	}
	return modules, nil
}

// uiPackages returns the npm packages that the web UI imports, along with their dependencies. The bundler drops unused
// code, so the list may contain packages that aren't in the binary.
func uiPackages(ui fs.FS) ([]component, error) {
	text, err := fs.ReadFile(ui, "package-lock.json")
	if err != nil {
		return nil, err
	}
	var lock struct {
		Packages map[string]struct {
			Version      string
			Dependencies map[string]string
		}
	}
	if err := json.Unmarshal(text, &lock); err != nil {
		return nil, err
	}
	pending, err := uiImports(ui)
	if err != nil {
		return nil, err
	}
	found := map[string]component{}
	for ; len(pending) > 0; pending = pending[1:] {
		name := pending[0]
		locked, installed := lock.Packages["node_modules/"+name]
		if _, seen := found[name]; seen || !installed { // uiImports can match text that isn't an import.
			continue
		}
		found[name] = library("npm", name, locked.Version)
		pending = slices.AppendSeq(pending, maps.Keys(locked.Dependencies))
	}
	return slices.SortedFunc(maps.Values(found), func(a, b component) int { return cmp.Compare(a.Name, b.Name) }), nil
}

func uiImports(ui fs.FS) (names []string, err error) {
	statement := regexp.MustCompile(`\b(?:from|import)[ (]'((?:@[\w.-]+/)?\w[\w.-]*)`)
	err = fs.WalkDir(ui, "src", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := fs.ReadFile(ui, path)
		for _, m := range statement.FindAllSubmatch(text, -1) {
			names = append(names, string(m[1]))
		}
		return err
	})
	return names, err
}
