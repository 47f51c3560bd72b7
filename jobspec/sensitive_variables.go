package jobspec

import (
	"maps"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"

	"cube/api"
)

// sensitive is the cty mark applied to sensitive variables and any values derived from them.
type sensitive struct{}

// markSensitive marks v as sensitive. For lists and maps, only the elements are marked, since map keys are not secret.
func markSensitive(v cty.Value) cty.Value {
	if v.Type().IsPrimitiveType() || v.LengthInt() == 0 {
		return v.Mark(sensitive{})
	}
	if v.Type().IsListType() {
		elements := v.AsValueSlice()
		for i := range elements {
			elements[i] = elements[i].Mark(sensitive{})
		}
		return cty.ListVal(elements)
	}
	elements := v.AsValueMap()
	for k := range elements {
		elements[k] = elements[k].Mark(sensitive{})
	}
	return cty.MapVal(elements)
}

// sensitiveFunction implements sensitive(text), which is for files that hold secrets.
func sensitiveFunction() function.Function {
	return function.New(&function.Spec{
		Params: []function.Parameter{{Name: "text", Type: cty.DynamicPseudoType, AllowMarked: true}},
		Type:   function.StaticReturnType(cty.String),
		Impl: func(args []cty.Value, _ cty.Type) (cty.Value, error) {
			if args[0].Type() != cty.String {
				return cty.NilVal, function.NewArgErrorf(0, "must be a string")
			}
			return args[0].Mark(sensitive{}), nil
		},
	})
}

// checkSensitiveAllowed rejects a sensitive value in a field that the API doesn't redact.
func (p *parser) checkSensitiveAllowed(at hcl.Range, v cty.Value, opts evalOptions) bool {
	if opts&(sensitiveValues|hideSensitive) == 0 && v.ContainsMarked() {
		p.addf(at, "sensitive variables are only allowed in env, templates, command, args, entrypoint and labels")
		return false
	}
	return true
}

// hideIn says where the block's sensitive values go. See api.SensitiveValues for the prefixes.
func (b *body) hideIn(values *api.SensitiveValues, prefix string) {
	b.hidden = values
	b.hiddenPrefix = prefix
}

// evaluate returns the value of a key. With hideSensitive, its sensitive parts are replaced by api.RedactedValue.
func (b *body) evaluate(key string, x hclsyntax.Expression, opts evalOptions) (cty.Value, bool) {
	v, runtime, ok := b.p.evaluate(x, opts)
	if !ok {
		return v, false
	}
	if opts&hideSensitive == 0 || !v.ContainsMarked() {
		return v, true
	}
	found := api.SensitiveValues{}
	v = hide(found, b.hiddenPrefix+key, v)
	if v.ContainsMarked() {
		b.p.addf(x.Range(), "only strings in %s can be sensitive", key)
		return v, false
	}
	whole := map[string]bool{}
	for _, text := range found {
		whole[text] = true
		_, names := api.Interpolate(text, func(string) (string, bool) { return "", false })
		if runtime && names != nil {
			b.p.addf(x.Range(), "a string in %s cannot have both a sensitive and a runtime variable: use env for one of them", key)
			return v, false
		}
	}
	// Also record each sensitive variable by itself. A program may print just the password, without the rest of the
	// string that contains it.
	for name, text := range b.p.sensitiveInputs(x) {
		if !whole[text] {
			found[b.hiddenPrefix+key+" var."+name] = text
		}
	}
	if *b.hidden == nil {
		*b.hidden = api.SensitiveValues{}
	}
	maps.Copy(*b.hidden, found)
	return v, true
}

// hide moves the sensitive strings in v to found. Other sensitive values keep their marks.
func hide(found api.SensitiveValues, field string, v cty.Value) cty.Value {
	plain, marks := v.Unmark()
	if !v.ContainsMarked() || plain.IsNull() {
		return v
	}
	switch {
	case plain.Type().IsPrimitiveType():
		if text, err := toString(plain); err == nil {
			found[field] = text
			return cty.StringVal(api.RedactedValue)
		}
	case isList(plain):
		elements := plain.AsValueSlice()
		for i, element := range elements {
			elements[i] = hide(found, api.ElementField(field, i), element.WithMarks(marks))
		}
		return cty.TupleVal(elements)
	case !v.IsMarked() && (v.Type().IsObjectType() || v.Type().IsMapType()):
		elements := v.AsValueMap()
		for key, element := range elements {
			elements[key] = hide(found, field+"."+key, element)
		}
		return cty.ObjectVal(elements)
	}
	return v
}

// sensitiveInputs returns the values of the sensitive variables that x names, and of those that it makes sensitive.
func (p *parser) sensitiveInputs(x hclsyntax.Expression) map[string]string {
	values := map[string]string{}
	_ = hclsyntax.VisitAll(x, func(n hclsyntax.Node) hcl.Diagnostics { // reports nothing
		call, isCall := operandOf(n).(*hclsyntax.FunctionCallExpr)
		marked := isCall && call.Name == "sensitive" && len(call.Args) == 1
		if marked {
			n = call.Args[0]
		}
		reference, ok := operandOf(n).(*hclsyntax.ScopeTraversalExpr)
		if !ok {
			return nil
		}
		path, _ := dotted(reference.Traversal)
		name, ok := strings.CutPrefix(path, "var.")
		if !ok {
			return nil
		}
		v := p.variables[name]
		if v == nil || v.isLeftEmpty() {
			return nil
		}
		if v.sensitive || (marked && p.inputs[name] != "") {
			values[name] = p.inputs[name]
		}
		return nil
	})
	return values
}

// checkDefaultAllowed rejects default values for sensitive variables.
func (p *parser) checkDefaultAllowed(v *variable, name string, at hcl.Range) bool {
	switch {
	case v.sensitive && v.envFile != "":
		p.addf(at, "default is not allowed, because a variable with env_file is sensitive: add sensitive = false if the value is no secret")
	case v.sensitive:
		p.addf(at, "default is not allowed in a sensitive variable, because the file is stored with the job: set the value with CUBE_VAR_%s", name)
	}
	return !v.sensitive
}

// isLeftEmpty reports whether a variable has no value but its empty default, which is no secret.
func (v *variable) isLeftEmpty() bool {
	return v.defaultValue != cty.NilVal && v.value != cty.NilVal && isEmptyText(v.value)
}

func isEmptyText(v cty.Value) bool { return v.RawEquals(cty.StringVal("")) }

// errorDetail formats err as a message suffix. It returns "" for sensitive variables, to avoid leaking their values.
func errorDetail(err error, secret bool) string {
	if secret {
		return ""
	}
	return ", " + err.Error()
}

// source returns the source text and variables to store with each job. Sensitive variables are omitted.
func (p *parser) source() *api.Source {
	s := &api.Source{FileName: p.file, HCL: string(p.src)}
	for name, text := range p.inputs {
		if v := p.variables[name]; v != nil && !v.sensitive {
			if s.Variables == nil {
				s.Variables = map[string]string{}
			}
			s.Variables[name] = text
		}
	}
	return s
}
