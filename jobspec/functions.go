package jobspec

import (
	"fmt"
	"strings"

	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"
	"github.com/zclconf/go-cty/cty/function/stdlib"
)

// maxResult is the maximum size in bytes of a function's arguments and result. A function can return more data than it
// was given, so without a limit, nested calls could build huge values.
const maxResult = 16 << 10

// functions returns the functions available in task files. All are pure, and their arguments and results are limited to
// maxResult bytes.
func functions() map[string]function.Function {
	one := []function.Parameter{{Name: "text", Type: cty.String}}
	list := []function.Parameter{{Name: "separator", Type: cty.String}, {Name: "list", Type: cty.DynamicPseudoType}}
	return map[string]function.Function{
		"join": textFunction(list, join),
		"jsonencode": textFunction([]function.Parameter{{Name: "value", Type: cty.DynamicPseudoType, AllowNull: true}},
			jsonEncode),
		"lower": textFunction(one, func(a []cty.Value) (string, error) {
			return strings.ToLower(a[0].AsString()),
				nil
		}),
		"secret":   secretFunction(),
		"tostring": textFunction(one, func(a []cty.Value) (string, error) { return a[0].AsString(), nil }),
		"upper": textFunction(one, func(a []cty.Value) (string, error) {
			return strings.ToUpper(a[0].AsString()),
				nil
		}),
	}
}

// changesCase reports whether a function changes the case of its argument, which would corrupt runtime names.
func changesCase(function string) bool { return function == "lower" || function == "upper" }

// textFunction wraps f as a cty function that returns a string and enforces maxResult.
func textFunction(params []function.Parameter, f func([]cty.Value) (string, error)) function.Function {
	return function.New(&function.Spec{
		Params: params,
		Type:   function.StaticReturnType(cty.String),
		Impl: func(args []cty.Value, _ cty.Type) (cty.Value, error) {
			size := 0
			for _, a := range args {
				size += sizeOf(a)
			}
			if size > maxResult {
				return cty.NilVal, fmt.Errorf("the arguments are too large: the limit is %d bytes", maxResult)
			}
			s, err := f(args)
			if err == nil && len(s) > maxResult {
				err = errLongResult()
			}
			return cty.StringVal(s), err
		},
	})
}

func errLongResult() error {
	return fmt.Errorf("the result is too large: the limit is %d bytes", maxResult)
}

func join(args []cty.Value) (string, error) {
	separator, size := args[0].AsString(), 0
	var parts []string
	if t := args[1].Type(); !t.IsTupleType() && !t.IsListType() {
		return "", fmt.Errorf("the second argument must be a list, got %s", typeName(t))
	}
	for it := args[1].ElementIterator(); it.Next(); {
		_, element := it.Element()
		part, err := toString(element)
		if err != nil {
			return "", fmt.Errorf("element %d %w", len(parts), err)
		}
		if size += len(separator) + len(part); size > 2*maxResult {
			return "", errLongResult()
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, separator), nil
}

func jsonEncode(args []cty.Value) (string, error) {
	v, err := stdlib.JSONEncode(args[0])
	if err != nil {
		return "", err
	}
	return v.AsString(), nil
}
