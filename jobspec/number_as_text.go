package jobspec

import (
	"maps"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
)

// sourceText marks a number with its original text if the number alone would lose information. For example, the version
// 1.20 is not 1.2. Where text is expected, the original text is used. Elsewhere, the value is an ordinary number.
type sourceText string

// withSourceText marks a number that was written as text.
func withSourceText(v cty.Value, text string) cty.Value {
	if usual, err := toString(v); err != nil || usual == text {
		return v
	}
	return v.Mark(sourceText(text))
}

// numbersToText converts all numbers in a value to strings.
func numbersToText(v cty.Value) cty.Value {
	out, err := cty.Transform(v, func(_ cty.Path, v cty.Value) (cty.Value, error) {
		if v.Type() != cty.Number || v.IsNull() || !v.IsKnown() {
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

// withoutSourceText removes the marks of this kind.
func withoutSourceText(v cty.Value) cty.Value {
	if !v.ContainsMarked() {
		return v
	}
	v, marked := v.UnmarkDeepWithPaths()
	for i := range marked {
		marked[i].Marks = maps.Clone(marked[i].Marks)
		maps.DeleteFunc(marked[i].Marks, func(mark any, _ struct{}) bool { _, ok := mark.(sourceText); return ok })
	}
	return v.MarkWithPaths(marked)
}

// lostDigits returns the original text of a number if an expression converted the number to a string and lost that
// text. This happens where a condition chooses between a number and a string.
func lostDigits(v cty.Value) (text string, lost bool) {
	if !v.ContainsMarked() {
		return "", false
	}
	_ = cty.Walk(v, func(_ cty.Path, v cty.Value) (bool, error) { // it never fails
		for mark := range v.Marks() {
			if d, ok := mark.(sourceText); ok && v.Type() == cty.String {
				text, lost = string(d), true
			}
		}
		return !lost, nil
	})
	return text, lost
}

// textOperand is a part of an expression that is converted to text.
type textOperand struct{ hclsyntax.Expression }

// Value implements hcl.Expression.
func (o textOperand) Value(ctx *hcl.EvalContext) (cty.Value, hcl.Diagnostics) {
	v, diags := o.Expression.Value(ctx)
	return numbersToText(v), diags
}

// valueOperand is a part of an expression for which only the value matters, such as an operand of a comparison.
type valueOperand struct{ hclsyntax.Expression }

// Value implements hcl.Expression.
func (o valueOperand) Value(ctx *hcl.EvalContext) (cty.Value, hcl.Diagnostics) {
	v, diags := o.Expression.Value(ctx)
	return withoutSourceText(v), diags
}

// operandOf returns the expression inside an operand. An expression that is evaluated twice already contains operands.
func operandOf(n hclsyntax.Node) hclsyntax.Node {
	switch n := n.(type) {
	case textOperand:
		return n.Expression
	case valueOperand:
		return n.Expression
	}
	return n
}

// setOperands marks each part of an expression as a textOperand or a valueOperand.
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
	case *hclsyntax.FunctionCallExpr:
		for i := range n.Args {
			if n.Name == "jsonencode" {
				value(&n.Args[i])
			} else {
				text(&n.Args[i])
			}
		}
	case *hclsyntax.BinaryOpExpr:
		_, left := n.LHS.(*hclsyntax.TemplateExpr)
		_, right := n.RHS.(*hclsyntax.TemplateExpr)
		if (left || right) && !takesNumbers(n.Op) { // var.release == "1.20"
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
