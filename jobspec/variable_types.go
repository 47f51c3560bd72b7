package jobspec

import (
	"fmt"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
)

// inferType infers a variable's type from its default value.
func inferType(v cty.Value) (cty.Type, bool) {
	t := v.Type()
	if t.IsPrimitiveType() {
		return t, true
	}
	element := cty.NilType
	for it := v.ElementIterator(); it.Next(); {
		_, e := it.Element()
		switch {
		case !e.Type().IsPrimitiveType() || e.IsNull():
			return cty.NilType, false
		case element == cty.NilType:
			element = e.Type()
		case element != e.Type():
			element = cty.String
		}
	}
	if element == cty.NilType {
		element = cty.String
	}
	if t.IsTupleType() {
		return cty.List(element), true
	}
	return cty.Map(element), true
}

// convertTo converts v to the declared type. Numbers and booleans are converted to strings only when they are list or
// map elements.
func convertTo(v cty.Value, kind cty.Type) (cty.Value, error) {
	t := v.Type()
	switch {
	case v.IsNull():
		return cty.NilVal, fmt.Errorf("got null")
	case t == kind:
		return v, nil
	case kind.IsPrimitiveType(), kind.IsListType() != t.IsTupleType(), kind.IsMapType() != t.IsObjectType():
		return cty.NilVal, fmt.Errorf("got %s", typeName(t))
	}
	want := kind.ElementType()
	list, pairs := []cty.Value{}, map[string]cty.Value{}
	for it := v.ElementIterator(); it.Next(); {
		k, e := it.Element()
		convertible := e.Type() == want || want == cty.String
		if e.IsNull() || !convertible {
			return cty.NilVal, fmt.Errorf("but contains %s", typeName(e.Type()))
		}
		if want == cty.String {
			text, err := toString(e)
			if err != nil {
				return cty.NilVal, fmt.Errorf("and each element %w", err)
			}
			e = cty.StringVal(text)
		}
		if kind.IsListType() {
			list = append(list, e)
		} else {
			pairs[k.AsString()] = e
		}
	}
	switch {
	case kind.IsMapType() && len(pairs) > 0:
		return cty.MapVal(pairs), nil
	case kind.IsMapType():
		return cty.MapValEmpty(want), nil
	case len(list) > 0:
		return cty.ListVal(list), nil
	}
	return cty.ListValEmpty(want), nil
}

// declaredType reads a type: string, number, bool, or a list or map of one of these.
func (p *parser) declaredType(x hclsyntax.Expression) cty.Type {
	if t, ok := primitive(hcl.ExprAsKeyword(x)); ok {
		return t
	}
	if call, diags := hcl.ExprCall(x); !diags.HasErrors() && len(call.Arguments) == 1 {
		if element, ok := primitive(hcl.ExprAsKeyword(call.Arguments[0])); ok {
			switch call.Name {
			case "list":
				return cty.List(element)
			case "map":
				return cty.Map(element)
			}
		}
	}
	p.addf(x.Range(),
		"invalid type: must be string, number, bool, or list(...) or map(...) of one of these, without quotes")
	return cty.String
}

func primitive(name string) (cty.Type, bool) {
	switch name {
	case "string":
		return cty.String, true
	case "number":
		return cty.Number, true
	case "bool":
		return cty.Bool, true
	}
	return cty.NilType, false
}

// typeName returns the name of t for use in error messages.
func typeName(t cty.Type) string {
	switch {
	case t == cty.String:
		return "a string"
	case t == cty.Number:
		return "a number"
	case t == cty.Bool:
		return "true or false"
	case t.IsListType():
		return "a list of " + plural(t.ElementType())
	case t.IsMapType():
		return "a map of " + plural(t.ElementType())
	case t.IsTupleType():
		return "a list"
	case t.IsObjectType():
		return "a map"
	}
	return "null"
}

func plural(t cty.Type) string {
	switch t {
	case cty.Number:
		return "numbers"
	case cty.Bool:
		return "booleans"
	}
	return "strings"
}
