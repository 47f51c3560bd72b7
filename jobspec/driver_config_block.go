package jobspec

import (
	"errors"
	"fmt"
	"math/big"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"

	"cube/api"
	"cube/api/brief"
)

// readConfig reads the task's driver options (see api.DriverOptions).
func readConfig(b *body, t *api.Task, hidden *api.SensitiveValues) {
	b.hideIn(hidden, "config.")
	options, known := api.DriverOptions(t.Driver)
	if !known {
		b.allowAnyKey() // Skip the options. The unknown driver is reported later by package api.
		return
	}
	b.title = fmt.Sprintf("the %s driver", t.Driver)
	config := map[string]any{}
	check := func(name string, v any, rng hcl.Range) {
		if err := api.CheckOptions(t.Driver, map[string]any{name: v}); err != nil {
			if fault, ok := errors.AsType[*api.FieldError](err); ok {
				err = fault.Err // Omit the field path, since the message already includes the source position.
			}
			b.p.addf(rng, "%s", err)
		}
		config[name] = v
	}
	for _, o := range options {
		opts := runtimeNames
		if o.Name == "entrypoint" || o.Name == "labels" {
			opts |= hideSensitive
		}
		if o.Kind == api.OptionMap {
			var m map[string]string
			b.stringMap(o.Name, &m, opts)
			if m != nil {
				config[o.Name] = plainMap(m)
			}
			continue
		}
		v, rng, ok := b.value(o.Name, opts)
		if !ok {
			continue
		}
		plain, err := plainValue(v)
		if err != nil {
			b.p.addf(rng, "%s %s", o.Name, err)
			continue
		}
		if text, ok := plain.(string); ok && o.Kind == api.OptionDuration {
			plain = brief.WithoutDays(text)
		}
		check(o.Name, plain, rng)
	}
	if len(config) > 0 {
		t.Config = config
	}
}

func plainMap(m map[string]string) map[string]any {
	out := make(map[string]any, len(m))
	for k, v := range m {
		out[k] = v
	}
	return out
}

// plainValue converts v to a native Go value: a string, bool, number, []any or map[string]any.
func plainValue(v cty.Value) (any, error) {
	t := v.Type()
	switch {
	case v.IsNull():
		return nil, fmt.Errorf("must not be null")
	case t == cty.String:
		return v.AsString(), nil
	case t == cty.Bool:
		return v.True(), nil
	case t == cty.Number:
		if n, exact := v.AsBigFloat().Int64(); exact == big.Exact {
			return n, nil
		}
		f, _ := v.AsBigFloat().Float64()
		return f, nil
	case t.IsTupleType() || t.IsListType():
		list := []any{}
		for it := v.ElementIterator(); it.Next(); {
			_, element := it.Element()
			e, err := plainValue(element)
			if err != nil {
				return nil, err
			}
			list = append(list, e)
		}
		return list, nil
	}
	out := map[string]any{}
	for it := v.ElementIterator(); it.Next(); {
		k, element := it.Element()
		e, err := plainValue(element)
		if err != nil {
			return nil, err
		}
		out[k.AsString()] = e
	}
	return out, nil
}
