package convert

import (
	"strings"

	"github.com/hashicorp/hcl/v2/hclsyntax"
)

// readCondition converts a constraint or affinity, including the shorthand forms. It returns an empty block if the
// condition is not supported.
func (r *reader) readCondition(kind, more string) *node {
	out := &node{key: kind, origin: r.line, isBlock: true, what: r.path}
	operator, _ := r.constant("operator")
	distinct, _ := r.constant("distinct_hosts")
	if distinct != "" || operator == "distinct_hosts" {
		r.skip("value", "attribute")
		if distinct != "false" {
			out.attr("distinct_hosts", "true", r.line)
		}
		return out
	}
	const short = "version semver regexp set_contains"
	if operator == "distinct_property" || r.attr("distinct_property") != nil {
		r.drop(r.line, r.path, "Cube does not support distinct_property", "use spread")
		r.skip(strings.Fields("value attribute weight " + short)...)
		return out
	}
	if !r.readAttribute(out) {
		r.skip(strings.Fields("value weight " + short)...)
		return out
	}
	r.copy(out, "value "+more)
	for key := range strings.FieldsSeq(short) {
		if r.copyAs(key, out, "value") != nil {
			operator = key
		}
	}
	switch operator {
	case "", "=", "==", "is":
	case "not":
		out.attr("operator", `"!="`, r.line)
	case "set_contains_all":
		out.attr("operator", `"set_contains"`, r.line)
	default:
		out.attr("operator", quote(operator), r.line)
	}
	if operator == "is_set" {
		out.remove(map[*node]bool{out.find("value"): true})
	}
	return out
}

// readAttribute converts the name of a node attribute. It returns false if Cube has no equivalent.
func (r *reader) readAttribute(out *node) bool {
	a := r.attr("attribute")
	if a == nil {
		r.drop(r.line, r.path, "no attribute is specified", "")
		return false
	}
	name, known := plainText(a.Expr)
	if x, ok := a.Expr.(*hclsyntax.TemplateWrapExpr); ok {
		if t, ok := x.Wrapped.(*hclsyntax.ScopeTraversalExpr); ok {
			name, known = runtimeName(t.Traversal)
		}
	}
	attribute, same := nodeAttribute(name)
	if !known || !same {
		text := short(string(a.Expr.Range().SliceBytes(r.src)))
		r.drop(a.NameRange.Start.Line, r.path, "unknown node attribute "+text,
			"'cube node status NODE' lists the available attributes; define others as node meta")
		return false
	}
	out.attr("attribute", quote(attribute), r.line)
	return true
}

func (r *reader) readSpread() *node {
	out := &node{key: "spread", origin: r.line, isBlock: true, what: r.path}
	if !r.readAttribute(out) {
		r.skip("weight", "target")
		return out
	}
	r.copy(out, "weight")
	for _, b := range r.blocks("target") {
		if t := r.open(b, r.path+".target"); len(b.Labels) == 1 {
			t.copy(out.block("target", b.Labels[0], t.line), "percent -value")
			t.reportUnused()
		}
	}
	return out
}
