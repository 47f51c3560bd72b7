package jobspec

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"

	"cube/api"
)

// evalOptions is a set of flags that control how an expression is evaluated.
type evalOptions uint8

const (
	// runtimeNames allows references that the client interpolates, such as ${node.name}.
	runtimeNames    evalOptions = 1 << iota
	sensitiveValues             // allow sensitive values
	wantString                  // convert numbers to strings
	keepMarks                   // keepMarks preserves cty marks on values that other expressions will use.
	hideSensitive               // move sensitive values to body.hidden
)

// expression is an AST walker that prepares an expression for evaluation. It preserves runtime names for the client to
// interpolate, resolves references, estimates the cost, and rejects constructs with unbounded cost.
type expression struct {
	p      *parser
	refs   map[string]map[string]cty.Value // "var" or "local" -> name -> value
	cost   int
	values int // number of values so far, including nested ones
	// compareStarts is a stack with one entry for each enclosing == or != operator. Each entry records how many values
	// had been counted when the walker entered that node.
	compareStarts []int
	numbers       []hclsyntax.Expression // operands that must be numbers, outermost first
	keys          []hclsyntax.Expression // keys of index expressions
	loops         int                    // nesting depth of "for" expressions
	opaque        int                    // nesting depth of operations that can't use runtime names
	runtime       bool                   // whether the expression contains a runtime name
	secret        bool                   // whether the expression calls secret()
	failed        bool
}

func (e *expression) addf(rng hcl.Range, format string, args ...any) {
	e.failed = true
	e.p.addf(rng, format, args...)
}

// Enter implements hclsyntax.Walker.
func (e *expression) Enter(n hclsyntax.Node) hcl.Diagnostics {
	n = operandOf(n)
	switch n := n.(type) {
	case *hclsyntax.TemplateExpr:
		for i, part := range n.Parts {
			n.Parts[i] = e.deferRuntimeName(part)
		}
	case *hclsyntax.TemplateWrapExpr:
		n.Wrapped = e.deferRuntimeName(n.Wrapped)
	case *hclsyntax.LiteralValueExpr:
		if n.Val.Type() == cty.Number && !n.Val.IsMarked() && n.SrcRange.CanSliceBytes(e.p.src) {
			n.Val = withSourceText(n.Val, string(n.SrcRange.SliceBytes(e.p.src)))
		}
		e.cost += sizeOf(n.Val)
		e.values++
	case *hclsyntax.ScopeTraversalExpr:
		e.resolve(n)
	case *hclsyntax.FunctionCallExpr:
		e.cost += costPerCall
		if n.Name == "secret" {
			e.deferSecret(n)
		}
		if _, ok := e.p.functions[n.Name]; !ok {
			e.addf(n.NameRange, "unknown function %q%s", n.Name, e.p.functionHint(n.Name))
		}
	case *hclsyntax.BinaryOpExpr:
		if takesNumbers(n.Op) {
			e.numbers = append(e.numbers, n.LHS, n.RHS)
		}
	case *hclsyntax.UnaryOpExpr:
		if takesNumbers(n.Op) {
			e.numbers = append(e.numbers, n.Val)
		}
	case *hclsyntax.IndexExpr:
		e.keys = append(e.keys, n.Key)
	case *hclsyntax.ForExpr:
		e.addf(n.Range(), "for expressions are not supported in a task file")
	case *hclsyntax.SplatExpr:
		e.addf(n.Range(), "[*] is not supported in a task file")
	}
	if compares(n) {
		e.compareStarts = append(e.compareStarts, e.values)
	}
	e.opaque += opaque(n)
	e.loops += loops(n)
	return nil
}

// Exit implements hclsyntax.Walker.
func (e *expression) Exit(n hclsyntax.Node) hcl.Diagnostics {
	n = operandOf(n)
	setOperands(n)
	if c, ok := n.(*hclsyntax.ConditionalExpr); ok {
		c.TrueResult = chargedBranch{operandOf(c.TrueResult).(hclsyntax.Expression), e.p}
		c.FalseResult = chargedBranch{operandOf(c.FalseResult).(hclsyntax.Expression), e.p}
	}
	if compares(n) {
		last := len(e.compareStarts) - 1
		within := e.values - e.compareStarts[last]
		e.cost += within * within
		e.compareStarts = e.compareStarts[:last]
	}
	e.opaque -= opaque(n)
	e.loops -= loops(n)
	return nil
}

func takesNumbers(op *hclsyntax.Operation) bool { return op.Impl.Params()[0].Type == cty.Number }

func loops(n hclsyntax.Node) int {
	if _, ok := n.(*hclsyntax.ForExpr); ok {
		return 1
	}
	return 0
}

// resolve looks up a var.x or local.x reference.
func (e *expression) resolve(t *hclsyntax.ScopeTraversalExpr) {
	root := t.Traversal.RootName()
	switch {
	case e.loops > 0:
		return
	case e.p.full(): // The error limit has been reached, so there is no point in continuing.
		e.failed = true
		return
	case runtimeRoot(root):
		name, _ := dotted(t.Traversal)
		e.addf(t.SrcRange, `%s is only known when an instance starts; put it in quotes: "${%s}"`, name,
			cmp.Or(name, root+".KEY"))
		return
	case root != "var" && root != "local":
		e.addf(t.SrcRange, "unknown name %q%s", root,
			cmp.Or(e.p.rootHint(root), `; put strings in quotes, or use var.NAME or local.NAME to refer to a value`))
		return
	}
	name := ""
	if len(t.Traversal) > 1 {
		switch step := t.Traversal[1].(type) {
		case hcl.TraverseAttr:
			name = step.Name
		case hcl.TraverseIndex:
			if step.Key.Type() == cty.String {
				name = step.Key.AsString()
			}
		}
	}
	if name == "" {
		e.addf(t.SrcRange, "%s requires a name: write %s.NAME", root, root)
		return
	}
	for _, step := range t.Traversal {
		if i, ok := step.(hcl.TraverseIndex); ok && sizeOf(i.Key) > maxIndex {
			e.addf(i.SrcRange, "the key is too long: the limit is %d bytes", maxIndex)
			return
		}
	}
	value, runtime, ok := e.p.lookup(root, name, t.SrcRange)
	if !ok {
		e.failed = true
		return
	}
	if runtime && e.opaque > 0 {
		e.addf(t.SrcRange,
			"%s.%s contains a variable that is only known when an instance starts, so it cannot be compared or transformed", root, name)
	}
	e.runtime = e.runtime || runtime
	if e.refs[root] == nil {
		e.refs[root] = map[string]cty.Value{}
	}
	e.refs[root][name] = value
	if part, diags := t.Traversal[2:].TraverseRel(value); !diags.HasErrors() {
		e.cost += sizeOf(part)
		e.values += countValues(part)
	}
}

// functionHint returns a hint for an unknown function.
func (p *parser) functionHint(name string) string {
	return cmp.Or(didYouMean(name, slices.Sorted(maps.Keys(p.functions))),
		`; see "Functions" in the task file reference`)
}

// rootHint returns a "did you mean" hint for an unknown name.
func (p *parser) rootHint(root string) string {
	if p.variables[root] != nil {
		return fmt.Sprintf("; did you mean var.%s?", root)
	}
	if p.locals[root] != nil {
		return fmt.Sprintf("; did you mean local.%s?", root)
	}
	return didYouMean(root, append([]string{"var", "local"}, api.RuntimeRoots()...))
}

// value evaluates an expression. If ok is false, the error has been recorded.
func (p *parser) value(x hclsyntax.Expression, opts evalOptions) (v cty.Value, ok bool) {
	v, _, ok = p.evaluate(x, opts)
	return v, ok
}

// evaluate is like parser.value but also reports whether the result contains runtime names.
func (p *parser) evaluate(x hclsyntax.Expression, opts evalOptions) (v cty.Value, runtime, ok bool) {
	if p.full() || p.exhausted {
		p.errorCount++
		return cty.NilVal, false, false
	}
	e := &expression{p: p, refs: map[string]map[string]cty.Value{}}
	_ = hclsyntax.Walk(x, e) // the walker reports errors itself
	if e.withinLimits(x) && e.checkSecretsAllowed(x, opts) && e.checkRuntimeAllowed(x, opts) {
		v, ok = p.evalChecked(x, e)
	}
	if ok && opts&keepMarks == 0 {
		v, ok = p.finalize(x, v, opts)
	}
	if !ok {
		p.errorCount++
		return cty.NilVal, false, false
	}
	return v, e.runtime, true
}

// finalize converts v to the form the target field expects and rejects values that are not allowed in that field.
func (p *parser) finalize(x hclsyntax.Expression, v cty.Value, opts evalOptions) (cty.Value, bool) {
	if text, lost := lostDigits(v); lost {
		p.addf(x.Range(),
			"the number %s would lose digits when converted to a string; put it in quotes, or declare its variable with type = string", text)
		return v, false
	}
	if opts&wantString != 0 {
		v = numbersToText(v)
	}
	v = withoutSourceText(v)
	return v, p.checkSensitiveAllowed(x.Range(), v, opts)
}

// evalChecked evaluates x using the resolved references in e.
func (p *parser) evalChecked(x hclsyntax.Expression, e *expression) (v cty.Value, ok bool) {
	ctx := &hcl.EvalContext{Variables: map[string]cty.Value{}, Functions: p.functions}
	for root, values := range e.refs {
		ctx.Variables[root] = cty.ObjectVal(values)
	}
	if !p.checkOperands(e, ctx) {
		return cty.NilVal, false
	}
	v, ok = p.evalOnce(x, ctx)
	if !ok {
		return cty.NilVal, false
	}
	if err := p.checkValue(v); err != nil {
		p.addf(x.Range(), "%s", err)
		return cty.NilVal, false
	}
	return v, true
}

// evalOnce evaluates x and records its errors.
func (p *parser) evalOnce(x hclsyntax.Expression, ctx *hcl.EvalContext) (v cty.Value, ok bool) {
	v, diags := x.Value(ctx)
	// Don't rely on diags for this limit, because HCL drops the errors in the unused branch of a conditional.
	if !p.checkWork(x.Range()) {
		return cty.NilVal, false
	}
	p.addHCL(diags)
	return v, !diags.HasErrors()
}
