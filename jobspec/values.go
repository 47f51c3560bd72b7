package jobspec

import (
	"cmp"
	"fmt"
	"math/big"
	"strconv"

	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"
)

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
	if v.IsNull() || !v.Type().IsPrimitiveType() {
		return "", fmt.Errorf("must be a string, not %s",
			cmp.Or(map[bool]string{true: "null"}[v.IsNull()], typeName(v.Type())))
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
	return !f.IsInf() && (f.Sign() == 0 || f.MantExp(nil) <= maxExponent && f.MantExp(nil) >= -maxExponent)
}

// countValues returns the number of values in v, including v itself and all nested values.
func countValues(v cty.Value) int {
	n := 1
	if v, _ = v.Unmark(); !v.IsNull() && v.IsKnown() && v.CanIterateElements() {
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
