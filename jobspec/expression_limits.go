package jobspec

import (
	"fmt"
	"math/big"
	"slices"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
)

const (
	// maxWork limits the total number of bytes processed per file. A value is counted each time it is referenced.
	maxWork = 8 << 20
	// maxOperands limits the number of arithmetic, comparison and index operands in an expression.
	maxOperands  = 64
	maxExponent  = 128     // maxExponent limits a number's binary exponent, because huge numbers are slow to format.
	maxIndex     = 256     // length of an index key, in bytes
	costPerValue = 16      // fixed overhead per value, in bytes
	costPerCall  = 4 << 10 // fixed overhead per function call, in bytes
	// costPerInputToken is for a list or map that is given for a variable. It is parsed like a file of its own.
	costPerInputToken = 128
)

// withinLimits reports whether the expression is within the evaluation limits.
func (e *expression) withinLimits(x hclsyntax.Expression) bool {
	operands := len(e.numbers) + len(e.keys)
	// checkOperands evaluates each operand separately, so charge for those evaluations too.
	e.p.work += e.cost * (1 + operands)
	switch {
	case e.failed:
		return false
	case operands > maxOperands:
		e.addf(x.Range(), "the expression is too long: the limit is %d operands", maxOperands)
	case !e.p.checkWork(x.Range()):
		e.failed = true
	}
	return !e.failed
}

var errTooMuchWork = fmt.Errorf("the values in this file are too large: the limit is %d MiB", maxWork>>20)

// spend charges for work whose size is only known during evaluation. After an error, the work must not be done.
func (p *parser) spend(cost int) error {
	p.work += cost
	if p.work > maxWork {
		return errTooMuchWork
	}
	return nil
}

// checkWork reports whether the file is within maxWork. It records the error only once.
func (p *parser) checkWork(at hcl.Range) bool {
	if p.work <= maxWork {
		return true
	}
	if !p.exhausted {
		p.addf(at, "%s", errTooMuchWork)
	}
	p.exhausted = true
	return false
}

// chargedBranch wraps a branch of a conditional, and charges for converting both branches to a common type. That is
// quadratic: lists of 30,000 and 20,000 numbers took 100 seconds. A function can return a list of any length, so the
// cost is only known once the branch has been evaluated.
type chargedBranch struct {
	hclsyntax.Expression
	p *parser
}

// Value implements hcl.Expression.
func (b chargedBranch) Value(ctx *hcl.EvalContext) (cty.Value, hcl.Diagnostics) {
	v, diags := b.Expression.Value(ctx)
	n := countValues(v)
	if err := b.p.spend(n * n); err != nil {
		return cty.DynamicVal, diags // evalOnce reports the error.
	}
	return v, diags
}

// compares reports whether a node is an == or != operator. It is charged for each pair of the values in its operands.
func compares(n hclsyntax.Node) bool {
	op, ok := n.(*hclsyntax.BinaryOpExpr)
	return ok && (op.Op == hclsyntax.OpEqual || op.Op == hclsyntax.OpNotEqual)
}

// checkOperands checks that arithmetic operands are numbers within range, and that index keys are short. Otherwise HCL
// would accept strings such as "1e9999999", and formatting the result could take minutes.
func (p *parser) checkOperands(e *expression, ctx *hcl.EvalContext) bool {
	check := func(x hclsyntax.Expression, fits func(cty.Value) bool, message string) bool {
		v, ok := p.evalOnce(x, ctx)
		if !ok {
			return false
		}
		v, _ = v.UnmarkDeep()
		if v.IsNull() || !fits(v) {
			p.addf(x.Range(), "%s", message)
			return false
		}
		return true
	}
	number := func(v cty.Value) bool { return v.Type() == cty.Number && inRange(v.AsBigFloat()) }
	shortString := func(v cty.Value) bool { return v.Type() == cty.String && len(v.AsString()) <= maxIndex }
	key := func(v cty.Value) bool { return number(v) || shortString(v) }
	// Check inner operands first, so that it is safe to evaluate the outer ones.
	for _, x := range slices.Backward(e.numbers) {
		if !check(x, number, "must be a number within the supported range") {
			return false
		}
	}
	for _, x := range slices.Backward(e.keys) {
		if !check(x, key, "the index must be a number or a short string") {
			return false
		}
	}
	return true
}

// checkValue checks that numbers are in range and that lists and maps are not nested too deeply.
func (p *parser) checkValue(v cty.Value) error {
	v, _ = v.UnmarkDeep()
	return checkDeep(v, 0)
}

func checkDeep(v cty.Value, depth int) error {
	switch {
	case depth > maxNesting:
		return fmt.Errorf("the value is nested too deeply: the limit is %d", maxNesting)
	case v.IsNull() || !v.IsKnown():
		return nil
	case v.Type() == cty.Number && !inRange(v.AsBigFloat()):
		return fmt.Errorf("the number is too large or too small")
	case !v.CanIterateElements():
		return nil
	}
	for it := v.ElementIterator(); it.Next(); {
		_, element := it.Element()
		if err := checkDeep(element, depth+1); err != nil {
			return err
		}
	}
	return nil
}

func inRange(f *big.Float) bool {
	if f.IsInf() {
		return false
	}
	exponent := f.MantExp(nil) // 0 if f is 0
	return -maxExponent <= exponent && exponent <= maxExponent
}

// countValues returns the number of values in v, including v itself and all nested values.
func countValues(v cty.Value) int {
	n := 1
	v, _ = v.Unmark()
	if !v.IsNull() && v.IsKnown() && v.CanIterateElements() {
		for it := v.ElementIterator(); it.Next(); {
			_, element := it.Element()
			n += countValues(element)
		}
	}
	return n
}

// sizeOf estimates the size of a value in bytes.
func sizeOf(v cty.Value) int {
	v, _ = v.Unmark()
	if v.IsNull() || !v.IsKnown() {
		return costPerValue
	}
	if v.Type() == cty.String {
		return costPerValue + len(v.AsString())
	}
	n := costPerValue
	if v.CanIterateElements() {
		for it := v.ElementIterator(); it.Next(); {
			k, element := it.Element()
			n += sizeOf(element)
			if k.Type() == cty.String {
				n += sizeOf(k)
			}
		}
	}
	return n
}
