package compose

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"cube/api/textfile"
)

// files reads a project's files, and knows where its keys are.
type files struct {
	options    Options
	workingDir string
	compose    map[string]string // texts by absolute path
	env        map[string]string
	documents  []document
	services   int // in all documents
}

type document struct {
	path string
	root *yaml.Node
}

func newFiles(o Options) (*files, error) {
	dir, err := os.Getwd()
	return &files{options: o, workingDir: dir, compose: map[string]string{}, env: map[string]string{}}, err
}

// isFile is false for a directory, such as a Python environment named .env.
func (f *files) isFile(path string) bool {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return false
	}
	return f.options.Exists(path)
}

func (f *files) readEnv(path string) (text string, err error) {
	if text, known := f.env[path]; known {
		return text, nil
	}
	text, err = f.options.ReadEnv(path)
	if err != nil {
		return "", fmt.Errorf("cannot read %q: %w", f.shorten(path), err)
	}
	f.env[path] = text
	return text, nil
}

func (f *files) readCompose(path string) (text string, err error) {
	if text, known := f.compose[path]; known {
		return text, nil
	}
	text, err = f.options.ReadCompose(path)
	if err != nil {
		return "", fmt.Errorf("cannot read %q: %w", f.shorten(path), err)
	}
	err = f.add(path, text)
	return f.compose[path], err
}

// add records a Compose file.
func (f *files) add(path, text string) error {
	text = textfile.Decode(text)
	roots, err := parse(text)
	if err != nil {
		return f.plainError(fmt.Errorf("%s: %w", path, err))
	}
	f.compose[path] = text
	for _, root := range roots {
		f.documents = append(f.documents, document{path, root})
		f.services += countServices(root)
	}
	if f.services > maxServices {
		return fmt.Errorf("the project's files have more than %d services", maxServices)
	}
	return nil
}

// maxServices leaves room for services that don't run. compose-go's time grows with the square of their number.
const maxServices = 2000

func countServices(root *yaml.Node) (n int) {
	for pair := range slices.Chunk(root.Content, 2) {
		if pair[0].Value == "services" {
			n += len(pair[1].Content) / 2
		}
	}
	return n
}

// parse returns the documents of a Compose file. It requires the top-level keys to be plain text, so that an alias or
// a merge key can't hide an include.
func parse(text string) (roots []*yaml.Node, _ error) {
	decoder := yaml.NewDecoder(strings.NewReader(text))
	for {
		var document yaml.Node
		err := decoder.Decode(&document)
		switch {
		case errors.Is(err, io.EOF):
			return roots, nil
		case err != nil:
			return nil, fmt.Errorf("%w%s", err, invisibleCause(text))
		}
		root := document.Content[0]
		if root.Kind != yaml.MappingNode {
			return nil, errors.New("not a Compose file: it must be a map with the key services")
		}
		for pair := range slices.Chunk(root.Content, 2) {
			key := pair[0]
			isString := key.Kind == yaml.ScalarNode && key.ShortTag() == "!!str"
			if !isString || key.Value == "<<" {
				return nil, fmt.Errorf("line %d: a key at the top must be plain text: write it out", key.Line)
			}
		}
		// Find decoding errors now. compose-go may get a rewritten copy of the file, which has other line numbers.
		if err := root.Decode(new(any)); err != nil {
			return nil, err
		}
		roots = append(roots, root)
	}
}

// invisibleCause names a character that YAML doesn't take for a space, for the end of a syntax error.
func invisibleCause(text string) string {
	for i, line := range strings.Split(text, "\n") {
		switch {
		case strings.HasPrefix(strings.TrimLeft(line, " "), "\t"):
			return fmt.Sprintf("; line %d is indented with a tab: use spaces", i+1)
		case strings.Contains(line, "\u00a0"):
			return fmt.Sprintf("; line %d has a no-break space: type it again", i+1)
		}
	}
	return ""
}

// literals returns the numbers and booleans of the Compose files, as compose-go turns them into text.
func (f *files) literals() map[string]bool {
	found := map[string]bool{}
	var visit func(n *yaml.Node)
	visit = func(n *yaml.Node) {
		var value any
		if n.Kind == yaml.ScalarNode && n.ShortTag() != "!!str" && n.Decode(&value) == nil {
			found[fmt.Sprint(value)] = true
		}
		for _, child := range n.Content {
			visit(child)
		}
	}
	for _, d := range f.documents {
		visit(d.root)
	}
	return found
}

// position returns where the longest prefix of a key is written. If several documents have that prefix, the last wins.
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
	if n.Kind != yaml.MappingNode {
		return 0, len(key)
	}
	for i := 0; i+1 < len(n.Content); i += 2 { // Keys and values alternate.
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
