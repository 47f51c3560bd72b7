package compose

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/interpolation"
	"github.com/compose-spec/compose-go/v2/schema"
	"go.yaml.in/yaml/v4"
)

// files reads a project's files, and knows where its keys are.
//
// compose-go opens the files of include and extends by itself, and doesn't say which directory their names start at. So
// before it gets there, each name is tried with every directory that it could mean.
type files struct {
	options    Options
	workingDir string
	bases      map[string]bool
	compose    map[string]string // texts by absolute path
	env        map[string]string
	documents  []document
	refusal    error // the first error of a hook, without compose-go's wrapping
}

type document struct {
	path string
	root *yaml.Node
}

// maxBases ends the search in a project whose links form cycles.
const maxBases = 1000

func newFiles(o Options) (*files, error) {
	dir, err := os.Getwd()
	return &files{options: o, workingDir: dir, bases: map[string]bool{}, compose: map[string]string{},
		env: map[string]string{}}, err
}

func (f *files) addHooks(h hooks) {
	h.add(f.guard(f.checkCompose), "*.*.extends.file")
	h.add(f.guard(f.checkIncluded), "include.[] include.[].path include.[].path.[]")
	h.add(f.guard(f.checkEnv), "include.[].env_file include.[].env_file.[]")
	h.add(f.guard(f.checkDirectory), "include.[].project_directory")
}

// guard returns a hook that calls check with everything that a name could stand for.
func (f *files) guard(check func(path string) error) interpolation.Cast {
	return func(name string) (any, error) {
		if strings.HasPrefix(name, "~") || strings.Contains(name, "://") || strings.HasPrefix(name, "git@") {
			f.refusal = cmp.Or(f.refusal, fmt.Errorf("cannot read %.200q: copy it into the project", name))
		}
		for _, base := range slices.Sorted(maps.Keys(f.bases)) {
			if path := absolute(base, name); f.refusal == nil && exists(path) && name != os.DevNull {
				f.refusal = check(path)
				if f.refusal == nil {
					f.refusal = f.addBases(base, path)
				}
			}
		}
		return name, f.refusal
	}
}

func (f *files) addBases(base, path string) error {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		path = filepath.Dir(path)
	}
	f.bases[path] = true
	// In a nested include, compose-go takes this relative path to start at the working directory.
	if rel, err := filepath.Rel(base, path); err == nil {
		f.bases[filepath.Join(f.workingDir, rel)] = true
	}
	if len(f.bases) > maxBases {
		return errors.New("the project includes files from too many directories")
	}
	return nil
}

func (f *files) checkCompose(path string) error {
	_, err := f.readCompose(path)
	return err
}

func (f *files) checkIncluded(path string) error {
	if err := f.checkCompose(path); err != nil {
		return err
	}
	return f.checkDirectory(filepath.Dir(path))
}

func (f *files) checkDirectory(dir string) error {
	if path := filepath.Join(dir, dotEnv); isFile(path) {
		return f.checkEnv(path)
	}
	return nil
}

// isFile is false for a directory, such as a Python environment named .env.
func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.IsDir()
}

func (f *files) checkEnv(path string) error {
	_, err := f.readEnv(path)
	return err
}

func (f *files) readEnv(path string) (text string, err error) {
	if text, known := f.env[path]; known {
		return text, nil
	}
	if text, err = f.options.ReadEnv(path); err != nil {
		return "", fmt.Errorf("cannot read %q: %w", f.shorten(path), err)
	}
	f.env[path] = text
	return text, nil
}

func (f *files) readCompose(path string) (text string, err error) {
	if text, known := f.compose[path]; known {
		return text, nil
	}
	if text, err = f.options.ReadCompose(path); err != nil {
		return "", fmt.Errorf("cannot read %q: %w", f.shorten(path), err)
	}
	return text, f.add(path, text)
}

// add records a Compose file. It validates include, where compose-go accepts spellings that the hooks would miss.
func (f *files) add(path, text string) error {
	f.compose[path] = text
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		var root yaml.Node
		var top struct{ Include any }
		err := decoder.Decode(&root)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil && root.Content[0].Kind != yaml.MappingNode {
			err = errors.New("not a Compose file: it must be a map with the key services")
		}
		if err == nil {
			err = root.Decode(&top)
		}
		if err == nil && top.Include != nil {
			err = schema.Validate(map[string]any{"include": top.Include})
		}
		if err != nil {
			return f.plainError(fmt.Errorf("%s: %w", path, err))
		}
		f.documents = append(f.documents, document{path, root.Content[0]})
	}
}

// position returns the last place that has as much of the key as any.
func (f *files) position(key string) (file string, line int) {
	file, line = f.documents[0].path, 1
	least := len(key)
	for _, d := range f.documents {
		if at, left := search(d.root, key+"."); at > 0 && left <= least {
			file, line, least = d.path, at, left
		}
	}
	return f.shorten(file), line
}

// search returns the line of the longest prefix of key, and the length of the rest.
func search(n *yaml.Node, key string) (line, left int) {
	for i := 0; n.Kind == yaml.MappingNode && i+1 < len(n.Content); i += 2 {
		if rest, ok := strings.CutPrefix(key, n.Content[i].Value+"."); ok {
			line, left = search(n.Content[i+1], rest)
			return cmp.Or(line, n.Content[i].Line), left
		}
	}
	return 0, len(key)
}

// shorten makes the paths in a text start at the working directory.
func (f *files) shorten(text string) string {
	return strings.ReplaceAll(text, f.workingDir+string(filepath.Separator), "")
}

// plainError puts one of compose-go's errors on one line.
func (f *files) plainError(err error) error {
	return errors.New(f.shorten(strings.Join(strings.Fields(err.Error()), " ")))
}
