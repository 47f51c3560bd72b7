package api

import (
	"fmt"
	"slices"
	"strings"

	"cube/api/brief"
)

// CheckOptions validates a task's config block against the options that the driver supports.
func CheckOptions(driver string, options map[string]any) error {
	known, ok := DriverOptions(driver)
	if !ok {
		return Errorf(CodeInvalid, "%w", notOneOf("driver", driver, Drivers()...))
	}
	for _, name := range sortedKeys(options) {
		i := slices.IndexFunc(known, func(o DriverOption) bool { return o.Name == name })
		if i < 0 {
			return Errorf(CodeInvalid, "%w", inBlock("config",
				errorAt(name, "the %s driver does not support option %.40q", driver, name)))
		}
		if err := known[i].check(options[name]); err != nil {
			return Errorf(CodeInvalid, "%w", inBlock("config", errorAt(name, "%s %w", name, err)))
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
		d, err := brief.ParseDuration(s)
		ok = isString && err == nil && d >= 0
	case OptionSize:
		s, isString := v.(string)
		_, err := ParseBytes(s)
		ok = isString && err == nil
	}
	if !ok {
		return fmt.Errorf("must be a %s, got %.80q", o.Kind, fmt.Sprint(v))
	}
	switch o.Name {
	case "container_name":
		return validateContainerName(v.(string))
	case "labels":
		return checkLabels(v)
	case "runtime":
		return checkRuntime(v.(string))
	case "shm_size":
		if n, _ := ParseBytes(v.(string)); n < 1<<20 {
			return fmt.Errorf("must be at least 1 MiB, got %.80q", v)
		}
	case "sysctls":
		return checkSysctls(v)
	case "ulimits":
		_, err := ParseUlimits(v)
		return err
	}
	return checkDockerOption(o.Name, v)
}

// checkRuntime also rejects variables, because the scheduler has to know the name.
func checkRuntime(name string) error {
	if !isAccount(name) {
		return fmt.Errorf(`must be the name of a runtime, such as "runsc", got %.80q`, name)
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

func sortedKeys[V any](m map[string]V) []string {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}
