package convert

import (
	"bytes"
	"fmt"
	"io"
	"strings"

	"go.yaml.in/yaml/v3"

	"cube/api"
)

// tree is a YAML value with its aliases and merge keys resolved.
type tree struct {
	kind    yaml.Kind // ScalarNode, SequenceNode or MappingNode
	text    string    // scalar value
	tag     string    // scalar tag, such as !!str, !!int, !!bool or !!null
	items   []*tree
	entries []entry
	line    int
}

// entry is a key-value pair in a mapping.
type entry struct {
	key   string
	line  int
	value *tree
}

// readYAML parses the first YAML document in src. It also returns the line where the second document starts, or 0 if
// there is none. The number of values is capped to prevent "billion laughs" attacks using nested aliases.
func readYAML(src []byte, fileName string) (t *tree, second int, err error) {
	if len(src) > api.MaxSourceBytes {
		return nil, 0, api.Errorf(api.CodeInvalid, "%s: the file is too large: the limit is %d bytes", fileName,
			api.MaxSourceBytes)
	}
	documents := yaml.NewDecoder(bytes.NewReader(src))
	var first, next yaml.Node
	err = documents.Decode(&first)
	if err == io.EOF || err == nil && len(first.Content) == 0 {
		return nil, 0, api.Errorf(api.CodeInvalid, "%s: the file is empty", fileName)
	}
	if err == nil {
		if err = documents.Decode(&next); err == nil && !empty(&next) {
			second = next.Line
		}
	}
	if err != nil && err != io.EOF {
		return nil, 0, api.Errorf(api.CodeInvalid, "%s: %s", fileName, strings.TrimPrefix(err.Error(), "yaml: "))
	}
	r := &yamlReader{left: maxNodes}
	if t, err = r.read(first.Content[0], 0); err != nil {
		return nil, 0, api.Errorf(api.CodeInvalid, "%s: %w", fileName, err)
	}
	return t, second, nil
}

// empty reports whether the document has no content, as happens after a trailing ---.
func empty(document *yaml.Node) bool {
	return len(document.Content) == 0 || document.Content[0].ShortTag() == "!!null"
}

type yamlReader struct {
	left int // number of values left before the limit is reached
}

func (r *yamlReader) read(n *yaml.Node, depth int) (*tree, error) {
	for n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	if r.left--; r.left < 0 {
		return nil, fmt.Errorf("line %d: the file has too many values after expanding aliases: the limit is %d", n.Line,
			maxNodes)
	}
	if depth > maxDepth {
		return nil, fmt.Errorf("line %d: values are nested too deeply: the limit is %d", n.Line, maxDepth)
	}
	t := &tree{kind: n.Kind, line: n.Line}
	switch n.Kind {
	case yaml.ScalarNode:
		t.text, t.tag = n.Value, n.ShortTag()
	case yaml.SequenceNode:
		for _, c := range n.Content {
			item, err := r.read(c, depth+1)
			if err != nil {
				return nil, err
			}
			t.items = append(t.items, item)
		}
	case yaml.MappingNode:
		return t, r.readMapping(t, n, depth)
	default:
		return nil, fmt.Errorf("line %d: unexpected YAML node", n.Line)
	}
	return t, nil
}

// readMapping reads a YAML mapping. Explicit keys take precedence over keys merged with <<.
func (r *yamlReader) readMapping(t *tree, n *yaml.Node, depth int) error {
	var merged []*tree
	for i := 0; i+1 < len(n.Content); i += 2 {
		key := n.Content[i]
		value, err := r.read(n.Content[i+1], depth+1)
		switch {
		case err != nil:
			return err
		case key.Kind == yaml.ScalarNode && key.ShortTag() == "!!merge":
			merged = append(merged, value)
		case key.Kind != yaml.ScalarNode:
			return fmt.Errorf("line %d: map keys must be scalars", key.Line)
		case t.get(key.Value) != nil:
			return fmt.Errorf("line %d: key %.80q is already defined at line %d", key.Line, key.Value,
				t.get(key.Value).line)
		default:
			t.entries = append(t.entries, entry{key.Value, key.Line, value})
		}
	}
	for _, m := range merged {
		sources := []*tree{m}
		if m.kind == yaml.SequenceNode {
			sources = m.items
		}
		for _, source := range sources {
			if source.kind != yaml.MappingNode {
				return fmt.Errorf("line %d: << must be a map or a list of maps", n.Line)
			}
			for _, e := range source.entries {
				if t.get(e.key) == nil {
					t.entries = append(t.entries, e)
				}
			}
		}
	}
	return nil
}

// get returns the value for key, or nil if key is not present.
func (t *tree) get(key string) *tree {
	if t == nil {
		return nil
	}
	for _, e := range t.entries {
		if e.key == key {
			return e.value
		}
	}
	return nil
}

func (t *tree) isNull() bool { return t.kind == yaml.ScalarNode && t.tag == "!!null" }

func (t *tree) isScalar() bool { return t.kind == yaml.ScalarNode && t.tag != "!!null" }

func (t *tree) isList() bool { return t.kind == yaml.SequenceNode }

func (t *tree) isMap() bool { return t.kind == yaml.MappingNode }

func (t *tree) scalar() string {
	if t == nil {
		return ""
	}
	return t.text
}

// scalars visits all scalars in the tree.
func (t *tree) scalars(visit func(*tree)) {
	if t.kind == yaml.ScalarNode {
		visit(t)
	}
	for _, i := range t.items {
		i.scalars(visit)
	}
	for _, e := range t.entries {
		e.value.scalars(visit)
	}
}

func (t *tree) itemsOf() []*tree {
	if t == nil {
		return nil
	}
	return t.items
}

// pairsOf returns the entries of a mapping, or nil for any other value.
func (t *tree) pairsOf() []entry {
	if t == nil {
		return nil
	}
	return t.entries
}
