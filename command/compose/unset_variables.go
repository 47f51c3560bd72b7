package compose

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/template"
	"go.yaml.in/yaml/v4"

	"cube/api/brief"
	"cube/jobspec/shell"
)

// unsetVariables collects what Compose warns about: variables that are not set, and so count as empty. Compose names
// each one. But the "word" in pa$word is a piece of a password, so such a name is replaced with its place.
type unsetVariables struct {
	names  map[string]bool // those that are safe to show
	texts  map[string]bool // the values in Compose files that have other names
	places []string        // a warning for each such value
}

func newUnsetVariables() *unsetVariables {
	return &unsetVariables{names: map[string]bool{}, texts: map[string]bool{}}
}

// noteText notes the variables of a valid text in a Compose file that Compose would warn about. It doesn't warn about
// those that may be unset, as in ${NAME:-default}.
func (u *unsetVariables) noteText(text string, lookup template.Mapping) {
	for _, name := range shell.Unset(text, shell.Lookup(lookup)) {
		if strings.Contains(text, "${"+name+"}") { // Without braces, even $HOME may be a password.
			u.names[name] = true
		} else {
			u.texts[text] = true
		}
	}
}

// notePlace notes a value with a name that must not be shown. escape says how to write a plain $ there.
func (u *unsetVariables) notePlace(place, escape string) {
	u.places = append(u.places,
		fmt.Sprintf("%s uses a variable that is not set, and so empty. Set it, or %s to keep the $", place, escape))
}

// locateTexts notes the places of the texts below a node, whose key is given.
func (u *unsetVariables) locateTexts(file, key string, n *yaml.Node) {
	switch n.Kind {
	case yaml.MappingNode:
		for pair := range slices.Chunk(n.Content, 2) {
			u.locateTexts(file, strings.TrimPrefix(key+"."+pair[0].Value, "."), pair[1])
		}
	case yaml.SequenceNode:
		for _, item := range n.Content {
			u.locateTexts(file, key+nameOfItem(key, item.Value), item)
		}
	case yaml.ScalarNode:
		if u.texts[n.Value] {
			u.notePlace(fmt.Sprintf("%s:%d: %s", file, n.Line, key), "write $$")
		}
	}
}

// nameOfItem returns ".NAME" for an item NAME=value, in the lists that stand for maps.
func nameOfItem(key, item string) string {
	list := key[strings.LastIndex(key, ".")+1:]
	name, _, assigns := strings.Cut(item, "=")
	if !assigns || strings.Contains(name, "$") || !slices.Contains([]string{"environment", "labels", "args"}, list) {
		return ""
	}
	return "." + name
}

// report passes the warnings to warn, which may be nil.
func (u *unsetVariables) report(f *files, warn func(string)) {
	const most = 10
	if warn == nil {
		return
	}
	if len(u.names) > 0 {
		warn("not set, and so empty: " + brief.List(slices.Sorted(maps.Keys(u.names)), most))
	}
	for _, d := range f.documents {
		u.locateTexts(f.shorten(d.path), "", d.root)
	}
	told := map[string]bool{} // Several services may read the same file.
	for _, text := range u.places {
		if !told[text] && len(told) < most {
			warn(text)
		}
		told[text] = true
	}
	if len(told) > most {
		warn(fmt.Sprintf("the same goes for %d more", len(told)-most))
	}
}
