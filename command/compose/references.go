package compose

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/schema"
	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v4"

	"cube/jobspec"
	"cube/jobspec/shell"
)

// references resolves include and extends. compose-go would open their files by itself, so it never sees the names that
// a project wrote. Each becomes a number in the text that compose-go gets. When compose-go reaches the number, the
// files pass through the project's reader, and it is given temporary copies.
type references struct {
	files     *files
	variables *variables
	numbered  []func() (any, error)
	copies    map[source]string // A source keeps its copy, so that compose-go notices cycles.
	originals map[string]string // by their copies
	sources   []source          // in the order of their first use
	located   map[source]string // the files of extends, by the name that a source in the directory has for them
	refusal   error             // the first error, without compose-go's wrapping
}

// source is one use of a Compose file.
type source struct {
	path     string
	dir      string // where its relative paths start
	extended bool   // Compose then ignores its include.
}

// maxCopies ends the search in a project whose links form cycles.
const maxCopies = 1000

func newReferences(f *files, v *variables) *references {
	return &references{files: f, variables: v, copies: map[source]string{}, originals: map[string]string{},
		located: map[source]string{}}
}

func (r *references) close() {
	for name := range r.originals {
		_ = os.Remove(name) // If a copy stays behind, only the user can read it.
	}
}

// explain returns the error to show for one of compose-go's.
func (r *references) explain(err error) error {
	text := err.Error()
	for name, original := range r.originals {
		text = strings.ReplaceAll(text, name, original)
	}
	return cmp.Or(r.refusal, r.files.plainError(errors.New(text)))
}

// rewrite returns the text that compose-go gets for a file.
func (r *references) rewrite(s source) ([]byte, error) {
	text, err := r.files.readCompose(s.path)
	if err != nil {
		return nil, err
	}
	roots, err := parse(text)
	if err != nil {
		return nil, err
	}
	if !slices.Contains(r.sources, s) {
		r.sources = append(r.sources, s)
	}
	changed := false
	for _, root := range roots {
		includes, err := r.numberIncludes(s, root)
		if err != nil {
			return nil, r.files.plainError(fmt.Errorf("%s: %w", s.path, err))
		}
		for _, n := range extendedFiles(root) {
			name := n.Value
			n.Value = r.number(func() (any, error) {
				path, err := r.locate(s.dir, name)
				r.located[source{path: name, dir: s.dir}] = path
				return path, err
			})
			n.Style |= yaml.DoubleQuotedStyle
			changed = true
		}
		changed = changed || includes
	}
	if !changed {
		return []byte(text), nil
	}
	return encode(roots)
}

// number returns the number that stands for a reference in the rewritten text.
func (r *references) number(resolve func() (any, error)) string {
	r.numbered = append(r.numbered, resolve)
	return strconv.Itoa(len(r.numbered) - 1)
}

// numberIncludes replaces the entries of a document's include, and reports whether it has that key.
func (r *references) numberIncludes(s source, root *yaml.Node) (found bool, _ error) {
	for i := 0; i < len(root.Content); i += 2 {
		if root.Content[i].Value != "include" {
			continue
		}
		entries, err := decodeIncludes(root.Content[i+1])
		if err != nil {
			return false, err
		}
		list := &yaml.Node{Kind: yaml.SequenceNode}
		for _, entry := range entries {
			if !s.extended {
				number := r.number(func() (any, error) { return r.include(s.dir, entry) })
				item := &yaml.Node{Kind: yaml.ScalarNode, Style: yaml.DoubleQuotedStyle, Value: number}
				list.Content = append(list.Content, item)
			}
		}
		root.Content[i+1] = list
		found = true
	}
	return found, nil
}

func decodeIncludes(n *yaml.Node) (entries []types.IncludeConfig, _ error) {
	var list []any
	if err := n.Decode(&list); err != nil || len(list) == 0 {
		return nil, err
	}
	if err := schema.Validate(map[string]any{"include": list}); err != nil {
		return nil, err
	}
	for i, entry := range list {
		if path, short := entry.(string); short {
			list[i] = map[string]any{"path": path}
		}
	}
	err := loader.Transform(list, &entries)
	return entries, err
}

// place finds the node of a value, behind any aliases and merge keys.
type place struct{ node *yaml.Node }

func (p *place) UnmarshalYAML(n *yaml.Node) error {
	p.node = n
	return nil
}

// extendedFiles returns the values of extends.file, once each.
func extendedFiles(root *yaml.Node) (nodes []*yaml.Node) {
	type services map[string]struct{ Extends struct{ File place } }
	var top struct{ Services, Jobs services }
	// Decode skips values of an unexpected type. A file name in such a value gets no number, so resolve refuses it.
	_ = root.Decode(&top)
	for _, group := range []services{top.Services, top.Jobs} {
		for _, s := range group {
			if n := s.Extends.File.node; n != nil && !slices.Contains(nodes, n) {
				nodes = append(nodes, n)
			}
		}
	}
	return nodes
}

func encode(roots []*yaml.Node) ([]byte, error) {
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	for _, root := range roots {
		simplify(root)
		if err := encoder.Encode(root); err != nil {
			return nil, err
		}
	}
	err := encoder.Close()
	return out.Bytes(), err
}

// simplify removes the styles in which the encoder may change a value, such as folded text and {KEY: }.
func simplify(n *yaml.Node) {
	n.HeadComment, n.LineComment, n.FootComment = "", "", ""
	quoted := n.Style&^(yaml.TaggedStyle|yaml.FlowStyle) != 0 || strings.Contains(n.Value, "\n")
	n.Style &= yaml.TaggedStyle
	if quoted {
		n.Style |= yaml.DoubleQuotedStyle
	}
	for _, child := range n.Content {
		simplify(child)
	}
}

// resolve is the hook that turns a number into what it stands for.
func (r *references) resolve(number string) (any, error) {
	i, err := strconv.Atoi(number)
	if err != nil || i < 0 || i >= len(r.numbered) {
		return nil, fmt.Errorf("cannot read %.200q: write extends as a plain map with file and service", number)
	}
	value, err := r.numbered[i]()
	r.refusal = cmp.Or(r.refusal, err)
	return value, err
}

// locate returns the absolute path for a name in the file that compose-go is reading.
func (r *references) locate(dir, name string) (string, error) {
	name, err := r.variables.substitute(name, r.variables.scope)
	if strings.HasPrefix(name, "~") || strings.Contains(name, "://") || strings.HasPrefix(name, "git@") {
		return "", fmt.Errorf("cannot read %.200q: copy it into the project", name)
	}
	return filepath.Clean(absolute(dir, name)), err
}

// include rewrites an include entry so that it only names copies. It sets every key, so that compose-go doesn't look
// for a default file.
func (r *references) include(dir string, entry types.IncludeConfig) (any, error) {
	if len(entry.Path) == 0 {
		return nil, errors.New("an entry of include has no path: add one, or remove the entry")
	}
	projectDir, err := r.locate(dir, cmp.Or(entry.ProjectDirectory, entry.Path[0]))
	if err != nil {
		return nil, err
	}
	if entry.ProjectDirectory == "" {
		projectDir = filepath.Dir(projectDir)
	}
	var paths []any
	for _, name := range entry.Path {
		path, err := r.locate(dir, name)
		if err != nil {
			return nil, err
		}
		copied, err := r.copyCompose(source{path: path, dir: projectDir})
		if err != nil {
			return nil, err
		}
		paths = append(paths, copied)
	}
	var envFiles []types.EnvFile
	for _, name := range entry.EnvFile {
		path, err := r.locate(dir, name)
		if err != nil {
			return nil, err
		}
		envFiles = append(envFiles, types.EnvFile{Path: path, Required: true})
	}
	if len(envFiles) == 0 {
		envFiles = []types.EnvFile{{Path: filepath.Join(projectDir, dotEnv)}}
	}
	env, err := r.copyEnv(envFiles)
	return map[string]any{"path": paths, "project_directory": projectDir, "env_file": env}, err
}

// copyEnv reads the env files of an included project, and returns the name of a file with their values.
func (r *references) copyEnv(list []types.EnvFile) (string, error) {
	values := map[string]string{}
	for _, f := range list {
		for i, path := range jobspec.EnvFileNames(filepath.ToSlash(f.Path), r.files.options.Namespace) {
			optional := i > 0 || !bool(f.Required)
			if path == "/dev/null" || (optional && !r.files.isFile(path)) { // Compose skips it on every system.
				continue
			}
			text, err := r.files.readEnv(filepath.FromSlash(path))
			if err != nil {
				return "", err
			}
			if err := r.variables.parseEnv(path, text, "", values, shell.Lookup(r.variables.scope)); err != nil {
				return "", err
			}
		}
	}
	// compose-go only takes variables from a file. In this form, its parser has nothing to interpret.
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "$", "$$")
	var text bytes.Buffer
	for name, value := range values {
		fmt.Fprintf(&text, "%s=\"%s\"\n", name, escape.Replace(value))
	}
	return r.write(list[0].Path, text.Bytes())
}

func (r *references) copyCompose(s source) (string, error) {
	if name := r.copies[s]; name != "" {
		return name, nil
	}
	text, err := r.rewrite(s)
	if err != nil {
		return "", err
	}
	r.copies[s], err = r.write(s.path, text)
	return r.copies[s], err
}

func (r *references) write(original string, text []byte) (string, error) {
	if len(r.originals) == maxCopies {
		return "", fmt.Errorf("the project includes more than %d files", maxCopies)
	}
	f, err := os.CreateTemp(absolute(r.files.workingDir, os.TempDir()), "cube-compose-*.tmp")
	if err != nil {
		return "", err
	}
	r.originals[f.Name()] = original
	_, err = f.Write(text)
	return f.Name(), errors.Join(err, f.Close())
}

// Accept implements loader.ResourceLoader. It accepts every name, so compose-go never uses its own loader.
func (r *references) Accept(string) bool { return true }

// Load implements loader.ResourceLoader. The files of include are copies already.
func (r *references) Load(_ context.Context, path string) (string, error) {
	if r.originals[path] != "" {
		return path, nil
	}
	copied, err := r.copyCompose(source{path: path, dir: r.Dir(path), extended: true})
	r.refusal = cmp.Or(r.refusal, err)
	return copied, err
}

// Dir implements loader.ResourceLoader.
func (r *references) Dir(path string) string { return filepath.Dir(path) }
