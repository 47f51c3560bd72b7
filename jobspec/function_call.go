package jobspec

import (
	"errors"
	"fmt"

	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"
	"github.com/zclconf/go-cty/cty/function"

	"cube/api"
)

// bindFunctions returns the functions in the form that HCL calls. Their work counts toward the limit for p's file.
func (p *parser) bindFunctions() map[string]function.Function {
	// HCL would convert each argument to its parameter's type before any limit is checked, so accept every type.
	untyped := func(param function.Parameter) function.Parameter {
		return function.Parameter{Name: param.Name, Type: cty.DynamicPseudoType, AllowNull: param.AllowNull,
			AllowDynamicType: true, AllowMarked: true}
	}
	bound := map[string]function.Function{
		"secret":    secretFunction(),
		"file":      p.fileFunction(),
		"namespace": p.namespaceFunction(),
		"sensitive": sensitiveFunction(),
	}
	for name, b := range functions() {
		spec := &function.Spec{
			Type: function.StaticReturnType(cty.DynamicPseudoType),
			Impl: func(args []cty.Value, _ cty.Type) (cty.Value, error) {
				result, err := p.call(b, args)
				return result, safeError(err, args)
			},
		}
		for _, param := range b.function.Params() {
			spec.Params = append(spec.Params, untyped(param))
		}
		if param := b.function.VarParam(); param != nil {
			spec.VarParam = new(untyped(*param))
		}
		bound[name] = function.New(spec)
	}
	return bound
}

// call checks the arguments, calls the function and checks the result.
func (p *parser) call(b builtin, given []cty.Value) (cty.Value, error) {
	all := cty.TupleVal(given)
	if err := p.chargeAndCheck(all, errLargeArguments); err != nil {
		return cty.NilVal, err
	}
	// Many functions convert their arguments to a common type. That takes quadratic time; see chargedBranch.
	count := countValues(all)
	if err := p.spend(count * count); err != nil {
		return cty.NilVal, err
	}
	args, unmarked := make([]cty.Value, len(given)), make([]cty.Value, len(given))
	for i := range given {
		var err error
		args[i], err = b.argument(i, given[i])
		if err != nil {
			return cty.NilVal, function.NewArgError(i, err)
		}
		unmarked[i], _ = args[i].UnmarkDeep()
	}
	if b.check != nil {
		if err := b.check(p, unmarked); err != nil {
			return cty.NilVal, err
		}
	}
	result, err := b.function.Call(args)
	if err != nil {
		return cty.NilVal, err
	}
	// Some functions return an unknown value if an argument is an untyped null.
	if !result.IsWhollyKnown() {
		return cty.NilVal, errors.New("the arguments must not be null")
	}
	return result, p.chargeAndCheck(result, errLargeResult)
}

// chargeAndCheck charges for a value that enters or leaves a function, and checks that the value is safe to work with.
func (p *parser) chargeAndCheck(v cty.Value, tooLarge error) error {
	if err := p.spend(costOf(v)); err != nil {
		return err
	}
	if sizeOf(v) > maxResult {
		return tooLarge
	}
	if text, lost := lostDigits(v); lost {
		return fmt.Errorf("the number %s would lose digits when converted to a string; put it in quotes", text)
	}
	return p.checkValue(v)
}

// argument returns the i-th argument in the form that the function needs.
func (b builtin) argument(i int, v cty.Value) (cty.Value, error) {
	var err error
	use := b.uses[min(i, len(b.uses)-1)] // The last entry applies to all further arguments.
	switch use {
	case readText:
		v = numbersToText(v)
		err = refusePlaceholders(v)
	case readNumber:
		v = withoutSourceText(v)
		if v.Type() != cty.Number {
			err = fmt.Errorf("must be a number, not %s", typeName(v.Type()))
		}
	case copyText:
		v = numbersToText(v)
	case copyJSON:
		v = withoutSourceText(v)
	case copyValue:
		err = refusePlaceholderKeys(v)
	case copyWritten:
		v = sourceTextToText(v)
		err = refusePlaceholderKeys(v)
	}
	if err != nil {
		return v, err
	}
	if params := b.function.Params(); i < len(params) {
		return convert.Convert(v, params[i].Type)
	}
	return convert.Convert(v, b.function.VarParam().Type)
}

// safeError replaces an error that could quote a sensitive value or a stack trace.
func safeError(err error, args []cty.Value) error {
	switch {
	case err == nil, errors.Is(err, errLargeArguments), errors.Is(err, errLargeResult):
		return err
	case cty.TupleVal(args).HasMarkDeep(sensitive{}):
		return errors.New("the reason is hidden, because an argument is sensitive")
	case errors.As(err, new(function.PanicError)):
		return errors.New("the arguments are invalid")
	}
	return err
}

// refusePlaceholders returns an error if v contains a runtime variable or a secret. A function would see the
// placeholder instead of the value.
func refusePlaceholders(v cty.Value) error {
	for _, part := range cty.DeepValues(v) {
		part, _ = part.Unmark()
		if part.Type() == cty.String && !part.IsNull() {
			if err := refusePlaceholder(part.AsString()); err != nil {
				return err
			}
		}
	}
	return refusePlaceholderKeys(v)
}

// refusePlaceholderKeys is like refusePlaceholders, but only looks at the keys of maps.
func refusePlaceholderKeys(v cty.Value) error {
	v, _ = v.Unmark()
	if v.IsNull() || !v.CanIterateElements() {
		return nil
	}
	for key, element := range v.Elements() {
		if key.Type() == cty.String {
			if err := refusePlaceholder(key.AsString()); err != nil {
				return err
			}
		}
		if err := refusePlaceholderKeys(element); err != nil {
			return err
		}
	}
	return nil
}

func refusePlaceholder(text string) error {
	_, names := api.Interpolate(text, func(string) (string, bool) { return "", false })
	if len(names) == 0 {
		return nil
	}
	return fmt.Errorf("%.80s is only known when an instance starts, so it cannot be compared or transformed", names[0])
}

// namespaceFunction implements namespace(), which returns the namespace that the file is submitted to.
func (p *parser) namespaceFunction() function.Function {
	return function.New(&function.Spec{
		Type: function.StaticReturnType(cty.String),
		Impl: func([]cty.Value, cty.Type) (cty.Value, error) {
			if p.namespace == "" {
				return cty.StringVal(api.DefaultNamespace), nil
			}
			return cty.StringVal(p.namespace), nil
		},
	})
}
