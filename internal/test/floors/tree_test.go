package floors

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sync/errgroup"
)

// source is one parsed Go file of the module.
type source struct {
	path    string // relative to the root of the module
	pkg     string // its directory, relative to the root of the module; "." for main
	test    bool
	text    string
	file    *ast.File // without comments
	fset    *token.FileSet
	imports []string
}

// tree returns all Go files of the module, ordered by path.
func tree(t *testing.T) []source {
	t.Helper()
	sources, err := parseTree()
	if err != nil {
		t.Fatal(err)
	}
	return sources
}

var parseTree = sync.OnceValues(func() ([]source, error) {
	root, err := filepath.Abs("../../..")
	if err != nil {
		return nil, err
	}
	var paths []string
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name := d.Name()
		skip := strings.HasPrefix(name, ".") || name == "testdata" || name == "bin" || name == "node_modules"
		if d.IsDir() && path != root && skip {
			return fs.SkipDir
		}
		if !d.IsDir() && strings.HasSuffix(name, ".go") {
			paths = append(paths, path)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	sources := make([]source, len(paths))
	var files errgroup.Group
	files.SetLimit(runtime.GOMAXPROCS(0))
	for i, path := range paths {
		files.Go(func() (err error) {
			sources[i], err = parse(root, path)
			return err
		})
	}
	return sources, files.Wait()
})

func parse(root, path string) (source, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return source{}, err
	}
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, path, text, parser.SkipObjectResolution)
	if err != nil {
		return source{}, err
	}
	rel, err := filepath.Rel(root, path)
	if err != nil {
		return source{}, err
	}
	s := source{
		path: rel, pkg: filepath.Dir(rel), test: strings.HasSuffix(rel, "_test.go"),
		text: string(text), file: file, fset: fset,
	}
	for _, i := range file.Imports {
		s.imports = append(s.imports, strings.Trim(i.Path.Value, `"`))
	}
	return s, nil
}

func (s source) line(n ast.Node) int { return s.fset.Position(n.Pos()).Line }
