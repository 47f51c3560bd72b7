package convert

import (
	"strconv"
	"strings"

	"github.com/hashicorp/hcl/v2/hclsyntax"
)

// readVariable converts a variable block.
func (n *nomad) readVariable(b *hclsyntax.Block) {
	if len(b.Labels) != 1 {
		n.drop(line(b), "variable", "no name is specified", "")
		return
	}
	name := b.Labels[0]
	out := n.draft.block("variable", name, line(b)).named("variable." + short(name))
	r := n.open(b, out.what)
	kind := "string"
	if a := r.attr("type"); a != nil {
		text := strings.TrimSpace(string(a.Expr.Range().SliceBytes(n.src)))
		kind = strings.Trim(strings.ReplaceAll(text, "any", "string"), `"`)
		if kind != "string" {
			out.attr("type", kind, a.NameRange.Start.Line)
		}
	}
	r.copy(out, "description")
	if a := r.attr("default"); a != nil && !isNull(a.Expr) {
		r.copy(out, "default")
	} else {
		n.values[name] = dummyValue(kind, len(n.values))
	}
	if sensitive, _ := r.constant("sensitive"); sensitive == "true" {
		if out.find("default") == nil {
			out.attr("sensitive", "true", r.line)
		} else {
			n.drop(r.line, r.path+".sensitive", "a sensitive variable cannot have a default",
				"remove the default and add sensitive = true")
		}
	}
	r.reportUnused()
}

// dummyValue returns a placeholder value of the given type. Numbers are distinct, in case they are used as ports.
func dummyValue(kind string, count int) string {
	kind, _, _ = strings.Cut(kind, "(")
	switch kind {
	case "list", "set":
		return "[]"
	case "map", "object":
		return "{}"
	case "bool":
		return "true"
	case "number":
		return strconv.Itoa(1 + count)
	}
	return "1"
}

// readVariables converts a variables block, which is shorthand for variables with defaults.
func (n *nomad) readVariables(b *hclsyntax.Block) {
	for _, a := range sortedAttributes(b.Body) {
		what := "variables." + short(a.Name)
		if value, ok := n.expression(a.Expr, what); ok {
			at := a.NameRange.Start.Line
			n.draft.block("variable", a.Name, at).named(what).attr("default", value, at)
		}
	}
	for _, inner := range b.Body.Blocks {
		n.drop(line(inner), "variables."+short(inner.Type), "unknown block", "")
	}
}

func (n *nomad) readLocals(b *hclsyntax.Block) {
	out := &node{key: "locals", origin: line(b), isBlock: true, keepOrder: true}
	for _, a := range sortedAttributes(b.Body) {
		what := "locals." + a.Name
		if value, ok := n.expression(a.Expr, what); ok {
			out.attr(a.Name, value, a.NameRange.Start.Line).named(what)
		}
	}
	if len(out.children) > 0 {
		n.draft.children = append(n.draft.children, out)
	}
}
