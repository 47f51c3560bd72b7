package jobspec

import (
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"

	"cube/api"
)

// deferRuntimeName turns a reference such as ${node.name} into a literal, which the client interpolates later.
func (e *expression) deferRuntimeName(part hclsyntax.Expression) hclsyntax.Expression {
	t, ok := part.(*hclsyntax.ScopeTraversalExpr)
	if !ok || !runtimeRoot(t.Traversal.RootName()) {
		return part
	}
	name, ok := dotted(t.Traversal)
	// Return a literal even if the name is invalid. Otherwise, evaluating the reference would cause a second error.
	kept := &hclsyntax.LiteralValueExpr{Val: cty.StringVal("${" + name + "}"), SrcRange: t.SrcRange}
	if !ok {
		e.addf(t.SrcRange, "index syntax is not supported for runtime variables; use ${%s.KEY}", t.Traversal.RootName())
		return kept
	}
	if !strings.HasPrefix(name, "CUBE_") {
		if err := api.CheckAttribute(name); err != nil {
			e.addf(t.SrcRange, "%s", err)
			return kept
		}
	} else if strings.Contains(name, ".") {
		e.addf(t.SrcRange, "%s has no attributes; write ${%s}", t.Traversal.RootName(), t.Traversal.RootName())
		return kept
	}
	e.runtime = true
	if e.opaque > 0 {
		e.addf(t.SrcRange, "%s is only known when an instance starts, so it cannot be compared or transformed", name)
	}
	return kept
}

// checkRuntimeAllowed rejects runtime names in a field that the client doesn't interpolate.
func (e *expression) checkRuntimeAllowed(x hclsyntax.Expression, opts evalOptions) bool {
	if e.runtime && opts&runtimeNames == 0 {
		e.addf(x.Range(),
			"runtime variables such as ${node.name} are only allowed in image, command, args, user, work_dir, env, config and templates")
	}
	return !e.failed
}

func runtimeRoot(root string) bool { return api.IsRuntimeName(root) || api.IsRuntimeName(root+".x") }

// dotted formats a traversal as "a.b.c". It returns false if the traversal contains an index.
func dotted(t hcl.Traversal) (string, bool) {
	var parts []string
	for _, step := range t {
		switch step := step.(type) {
		case hcl.TraverseRoot:
			parts = append(parts, step.Name)
		case hcl.TraverseAttr:
			parts = append(parts, step.Name)
		default:
			return "", false
		}
	}
	return strings.Join(parts, "."), true
}

// opaque returns 1 if the node inspects or transforms its operands, and 0 otherwise. Such a node can't use runtime
// names, because it would see the placeholder instead of the value. Functions check their own arguments.
func opaque(n hclsyntax.Node) int {
	switch n.(type) {
	case *hclsyntax.BinaryOpExpr, *hclsyntax.UnaryOpExpr, *hclsyntax.IndexExpr:
		return 1
	}
	return 0
}
