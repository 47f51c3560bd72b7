package convert

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"

	"cube/jobspec"
)

// expression converts x. It records a finding and returns false if x is not supported.
func (n *nomad) expression(x hclsyntax.Expression, what string) (string, bool) {
	switch x := x.(type) {
	case *hclsyntax.TemplateExpr:
		return n.template(x, what)
	case *hclsyntax.TemplateWrapExpr:
		return n.expression(x.Wrapped, what)
	case *hclsyntax.LiteralValueExpr:
		return n.literal(x, what)
	case *hclsyntax.ScopeTraversalExpr:
		if name, ok := runtimeName(x.Traversal); ok {
			return n.runtime(x, name, what).String(), true
		}
	case *hclsyntax.TupleConsExpr:
		items := make([]string, 0, len(x.Exprs))
		for i, item := range x.Exprs {
			value, ok := n.expression(item, fmt.Sprintf("%s[%d]", what, i))
			if !ok {
				return "", false
			}
			items = append(items, value)
		}
		return list(items), true
	case *hclsyntax.ObjectConsExpr:
		return n.object(x, what)
	}
	if why := unsupportedReason(x); why != "" {
		n.drop(x.Range().Start.Line, what, why, "use a literal value")
		return "", false
	}
	return string(x.Range().SliceBytes(n.src)), true
}

// unsupportedReason returns the reason Cube does not support x, or "" if x is supported.
func unsupportedReason(x hclsyntax.Expression) string {
	w := &supportChecker{}
	_ = hclsyntax.Walk(x, w) // Walk's return value is not needed, because the result is stored in w.
	return w.why
}

type supportChecker struct{ why string }

// Enter implements hclsyntax.Walker.
func (w *supportChecker) Enter(n hclsyntax.Node) hcl.Diagnostics {
	switch n := n.(type) {
	case *hclsyntax.FunctionCallExpr:
		if !jobspec.HasFunction(n.Name) {
			w.why = "unsupported function " + short(n.Name) + "()"
		}
	case *hclsyntax.ScopeTraversalExpr:
		if root := n.Traversal.RootName(); root != "var" && root != "local" {
			w.why = short(root) + " is only known when an instance starts"
		}
	case *hclsyntax.ForExpr, *hclsyntax.SplatExpr:
		w.why = "for and splat expressions are not supported"
	}
	return nil
}

// Exit implements hclsyntax.Walker.
func (w *supportChecker) Exit(hclsyntax.Node) hcl.Diagnostics { return nil }

// template converts an interpolated string.
func (n *nomad) template(x *hclsyntax.TemplateExpr, what string) (string, bool) {
	var out text
	for _, p := range x.Parts {
		switch p := p.(type) {
		case *hclsyntax.LiteralValueExpr:
			if p.Val.Type() != cty.String {
				return "", false
			}
			if last := len(out) - 1; last >= 0 && out[last].expression == "" {
				out[last].literal += p.Val.AsString()
				continue
			}
			out = append(out, part{literal: p.Val.AsString()})
			continue
		case *hclsyntax.ScopeTraversalExpr:
			if name, ok := runtimeName(p.Traversal); ok {
				out = append(out, n.runtime(p, name, what)...)
				continue
			}
		}
		if why := unsupportedReason(p); why != "" {
			n.drop(p.Range().Start.Line, what, why, "use a literal value")
			return "", false
		}
		out = append(out, part{expression: string(p.Range().SliceBytes(n.src))})
	}
	if len(out) == 0 {
		return `""`, true
	}
	if len(out) == 1 && out[0].expression != "" {
		// Keep the quotes around a lone interpolation such as "${var.x}", so that it remains a string.
		out[0].needsQuotes = true
	}
	return out.String(), true
}

func (n *nomad) literal(x *hclsyntax.LiteralValueExpr, what string) (string, bool) {
	switch {
	case x.Val.IsNull():
		return "", false // null is treated as unset
	case x.Val.Type() == cty.String:
		return quote(x.Val.AsString()), true
	}
	return string(x.Range().SliceBytes(n.src)), true
}

func (n *nomad) object(x *hclsyntax.ObjectConsExpr, what string) (string, bool) {
	var b strings.Builder
	b.WriteString("{\n")
	for _, item := range x.Items {
		key, ok := keyText(item.KeyExpr)
		if !ok {
			n.drop(item.KeyExpr.Range().Start.Line, what, "map keys must be constants", "")
			return "", false
		}
		value, ok := n.expression(item.ValueExpr, what+"."+short(key))
		if !ok {
			return "", false
		}
		if !hclsyntax.ValidIdentifier(key) {
			key = quote(key)
		}
		b.WriteString(key + " = " + value + "\n")
	}
	if len(x.Items) == 0 {
		return "{}", true
	}
	return b.String() + "}", true
}

// keyText returns a constant map key as a string.
func keyText(x hclsyntax.Expression) (string, bool) {
	if k, ok := x.(*hclsyntax.ObjectConsKeyExpr); ok {
		if name := hcl.ExprAsKeyword(k.Wrapped); name != "" && !k.ForceNonLiteral {
			return name, true
		}
		x = k.Wrapped
	}
	return plainText(x)
}

// plainText returns the value of a constant expression as a string.
func plainText(x hclsyntax.Expression) (string, bool) {
	switch x := x.(type) {
	case *hclsyntax.TemplateExpr:
		var b strings.Builder
		for _, p := range x.Parts {
			l, ok := p.(*hclsyntax.LiteralValueExpr)
			if !ok || l.Val.Type() != cty.String {
				return "", false
			}
			b.WriteString(l.Val.AsString())
		}
		return b.String(), true
	case *hclsyntax.LiteralValueExpr:
		switch {
		case x.Val.IsNull():
			return "", false
		case x.Val.Type() == cty.Bool:
			return strconv.FormatBool(x.Val.True()), true
		case x.Val.Type() == cty.Number:
			return x.Val.AsBigFloat().Text('f', -1), true
		case x.Val.Type() == cty.String:
			return x.Val.AsString(), true
		}
	case *hclsyntax.UnaryOpExpr:
		if s, ok := plainText(x.Val); ok && x.Op == hclsyntax.OpNegate {
			return "-" + s, true
		}
	}
	return "", false
}

func isNull(x hclsyntax.Expression) bool {
	l, ok := x.(*hclsyntax.LiteralValueExpr)
	return ok && l.Val.IsNull()
}

// plainTexts returns a list of constants as strings.
func plainTexts(x hclsyntax.Expression) ([]string, bool) {
	tuple, ok := x.(*hclsyntax.TupleConsExpr)
	if !ok {
		return nil, false
	}
	var out []string
	for _, item := range tuple.Exprs {
		s, ok := plainText(item)
		if !ok {
			return nil, false
		}
		out = append(out, s)
	}
	return out, true
}
