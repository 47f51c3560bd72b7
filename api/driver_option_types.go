package api

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// OptionKind is the type of a driver option.
type OptionKind string

const (
	OptionString   OptionKind = "string"
	OptionBool     OptionKind = "bool"
	OptionNumber   OptionKind = "whole number"
	OptionList     OptionKind = "list of strings"
	OptionMap      OptionKind = "map of strings"
	OptionDuration OptionKind = `duration such as "10s"`
	OptionSize     OptionKind = `size such as "10MiB"`
)

// DriverOption is an option in a task's config block.
type DriverOption struct {
	Name string
	Kind OptionKind
	Doc  string // one-sentence description
}

// CheckOptions validates a task's config block against the options that the driver supports.
func CheckOptions(driver string, options map[string]any) error {
	known, ok := DriverOptions(driver)
	if !ok {
		return Errorf(CodeInvalid, "%w", notOneOf("driver", driver, Drivers()...))
	}
	for _, name := range sortedKeys(options) {
		i := slices.IndexFunc(known, func(o DriverOption) bool { return o.Name == name })
		if i < 0 {
			return Errorf(CodeInvalid, "%w", in("config",
				errorAt(name, "the %s driver does not support option %.40q", driver, name)))
		}
		if err := known[i].check(options[name]); err != nil {
			return Errorf(CodeInvalid, "%w", in("config", errorAt(name, "%s %w", name, err)))
		}
	}
	return nil
}

func (o DriverOption) check(v any) error {
	ok := false
	switch o.Kind {
	case OptionString:
		_, ok = v.(string)
	case OptionBool:
		_, ok = v.(bool)
	case OptionNumber:
		_, ok = OptionInt(v)
	case OptionList:
		_, ok = OptionStrings(v)
	case OptionMap:
		_, ok = OptionStringMap(v)
	case OptionDuration:
		s, isString := v.(string)
		d, err := time.ParseDuration(s)
		ok = isString && err == nil && d >= 0
	case OptionSize:
		s, isString := v.(string)
		_, err := ParseBytes(s)
		ok = isString && err == nil
	}
	if !ok {
		return fmt.Errorf("must be a %s, got %.80q", o.Kind, fmt.Sprint(v))
	}
	if o.Name == "labels" {
		return checkLabels(v)
	}
	return nil
}

// checkLabels rejects the reserved labels that a client uses to identify its containers.
func checkLabels(v any) error {
	labels, _ := OptionStringMap(v)
	for _, key := range sortedKeys(labels) {
		if strings.HasPrefix(key, "cube.") {
			return fmt.Errorf("must not use the reserved prefix 'cube.', got %.80q", key)
		}
	}
	return nil
}

// OptionInt converts an integer decoded from HCL, JSON or msgpack to an int64.
func OptionInt(v any) (int64, bool) {
	switch n := v.(type) {
	case int:
		return int64(n), true
	case int64:
		return n, true
	case uint64:
		return int64(n), n <= math.MaxInt64
	case float64:
		return int64(n), n == math.Trunc(n) && math.Abs(n) < 1<<53
	}
	return 0, false
}

// OptionStrings converts a list decoded from HCL, JSON or msgpack to a []string.
func OptionStrings(v any) ([]string, bool) {
	switch l := v.(type) {
	case []string:
		return l, true
	case []any:
		out := make([]string, len(l))
		for i, e := range l {
			s, ok := e.(string)
			if !ok {
				return nil, false
			}
			out[i] = s
		}
		return out, true
	}
	return nil, false
}

// OptionStringMap converts a map decoded from HCL, JSON or msgpack to a map[string]string.
func OptionStringMap(v any) (map[string]string, bool) {
	switch m := v.(type) {
	case map[string]string:
		return m, true
	case map[string]any:
		out := make(map[string]string, len(m))
		for k, e := range m {
			s, ok := e.(string)
			if !ok {
				return nil, false
			}
			out[k] = s
		}
		return out, true
	}
	return nil, false
}

func sortedKeys[V any](m map[string]V) []string {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}
