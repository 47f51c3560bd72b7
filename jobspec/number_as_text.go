package jobspec

import (
	"fmt"
	"maps"
	"math/big"
	"strconv"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"
)

// sourceText is a cty mark that preserves how a number was written, so that version 1.20 doesn't turn into 1.2. The
// mark only takes effect when the number is converted to a string.
type sourceText string

// withSourceText marks a number with its source text if that differs from the canonical form.
func withSourceText(v cty.Value, text string) cty.Value {
	if usual, err := toString(v); err != nil || usual == text {
		return v
	}
	return v.Mark(sourceText(text))
}

// numbersToText converts all numbers in v to strings.
func numbersToText(v cty.Value) cty.Value {
	return someNumbersToText(v, func(cty.Value) bool { return true })
}

// sourceTextToText converts only the numbers in v that have a sourceText mark.
func sourceTextToText(v cty.Value) cty.Value {
	return someNumbersToText(v, func(n cty.Value) bool { return len(withoutSourceText(n).Marks()) < len(n.Marks()) })
}

func someNumbersToText(v cty.Value, selected func(number cty.Value) bool) cty.Value {
	out, err := cty.Transform(v, func(_ cty.Path, v cty.Value) (cty.Value, error) {
		isNumber := v.Type() == cty.Number && !v.IsNull() && v.IsKnown()
		if !isNumber || !selected(v) {
			return v, nil
		}
		text, err := toString(v)
		if err != nil {
			return v, nil
		}
		_, marks := withoutSourceText(v).Unmark()
		return cty.StringVal(text).WithMarks(marks), nil
	})
	if err != nil {
		return v
	}
	return out
}

// withoutSourceText removes all sourceText marks from v.
func withoutSourceText(v cty.Value) cty.Value {
	if !v.ContainsMarked() {
		return v
	}
	v, marked := v.UnmarkDeepWithPaths()
	for i := range marked {
		marked[i].Marks = maps.Clone(marked[i].Marks)
		maps.DeleteFunc(marked[i].Marks, func(mark any, _ struct{}) bool {
			_, ok := mark.(sourceText)
			return ok
		})
	}
	return v.MarkWithPaths(marked)
}

// lostDigits reports whether HCL implicitly converted a marked number to a string, discarding its source text. This
// happens when a conditional has a number in one branch and a string in the other.
func lostDigits(v cty.Value) (text string, lost bool) {
	if !v.ContainsMarked() {
		return "", false
	}
	_ = cty.Walk(v, func(_ cty.Path, v cty.Value) (bool, error) { // the callback never fails
		for mark := range v.Marks() {
			if d, ok := mark.(sourceText); ok && v.Type() == cty.String {
				text, lost = string(d), true
			}
		}
		return !lost, nil
	})
	return text, lost
}

// textOperand wraps a subexpression and converts its numbers to strings.
type textOperand struct{ hclsyntax.Expression }

// Value implements hcl.Expression.
func (o textOperand) Value(ctx *hcl.EvalContext) (cty.Value, hcl.Diagnostics) {
	v, diags := o.Expression.Value(ctx)
	return numbersToText(v), diags
}

// valueOperand wraps a subexpression and discards the source text of its numbers, for example in a comparison.
type valueOperand struct{ hclsyntax.Expression }

// Value implements hcl.Expression.
func (o valueOperand) Value(ctx *hcl.EvalContext) (cty.Value, hcl.Diagnostics) {
	v, diags := o.Expression.Value(ctx)
	return withoutSourceText(v), diags
}

// operandOf unwraps a subexpression. This avoids wrapping twice if an expression is evaluated again.
func operandOf(n hclsyntax.Node) hclsyntax.Node {
	switch n := n.(type) {
	case textOperand:
		return n.Expression
	case valueOperand:
		return n.Expression
	case chargedBranch:
		return n.Expression
	}
	return n
}

// setOperands wraps the direct subexpressions of n in a textOperand or valueOperand.
func setOperands(n hclsyntax.Node) {
	text := func(x *hclsyntax.Expression) { *x = textOperand{operandOf(*x).(hclsyntax.Expression)} }
	value := func(x *hclsyntax.Expression) { *x = valueOperand{operandOf(*x).(hclsyntax.Expression)} }
	switch n := n.(type) {
	case *hclsyntax.TemplateExpr:
		for i, part := range n.Parts {
			if l, ok := part.(*hclsyntax.LiteralValueExpr); !ok || l.Val.Type() != cty.String {
				text(&n.Parts[i])
			}
		}
	case *hclsyntax.ObjectConsExpr:
		for i := range n.Items {
			text(&n.Items[i].KeyExpr)
		}
	case *hclsyntax.BinaryOpExpr:
		_, left := n.LHS.(*hclsyntax.TemplateExpr)
		_, right := n.RHS.(*hclsyntax.TemplateExpr)
		hasString := left || right
		if hasString && !takesNumbers(n.Op) {
			// If either side is a string, as in var.release == "1.20", compare both sides as strings.
			text(&n.LHS)
			text(&n.RHS)
			return
		}
		value(&n.LHS)
		value(&n.RHS)
	case *hclsyntax.UnaryOpExpr:
		value(&n.Val)
	case *hclsyntax.IndexExpr:
		value(&n.Key)
	}
}

// toString converts a primitive value to a string. Numbers keep their original formatting (see sourceText).
func toString(v cty.Value) (string, error) {
	if v.IsMarked() {
		plain, marks := v.Unmark()
		for mark := range marks {
			if text, ok := mark.(sourceText); ok {
				return string(text), nil
			}
		}
		v = plain
	}
	if v.IsNull() {
		return "", fmt.Errorf("must be a string, not null")
	}
	if !v.Type().IsPrimitiveType() {
		return "", fmt.Errorf("must be a string, not %s", typeName(v.Type()))
	}
	if v.Type() == cty.Number {
		if n, exact := v.AsBigFloat().Int64(); exact == big.Exact {
			// This is about 100 times faster than formatting the value as a 512-bit float.
			return strconv.FormatInt(n, 10), nil
		}
	}
	s, err := convert.Convert(v, cty.String)
	if err != nil {
		return "", err
	}
	return s.AsString(), nil
}
