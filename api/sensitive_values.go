package api

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// SensitiveValues holds the sensitive parts of a container's command line, checks and labels. Each key names a field:
// "command", "args[1]", "check.NAME.command[2]", "config.entrypoint[0]" or "config.labels.KEY". The field itself holds
// RedactedValue, so nothing that shows or validates it can leak. The node puts the value back, without expanding
// anything in it. It also masks every value in the container's errors, even one whose key names no field.
type SensitiveValues map[string]string

// ElementField returns the key in SensitiveValues for an element of a list.
func ElementField(list string, i int) string { return fmt.Sprintf("%s[%d]", list, i) }

// CommandField returns the name of the check's command in SensitiveValues.
func (c *Check) CommandField() string { return "check." + c.Name + ".command" }

// Text returns the real value of a field that holds text.
func (s SensitiveValues) Text(field, text string) string {
	if value, ok := s[field]; ok && text == RedactedValue {
		return value
	}
	return text
}

// List returns a copy of a list with its real values.
func (s SensitiveValues) List(field string, list []string) []string {
	list = slices.Clone(list)
	for i := range list {
		list[i] = s.Text(ElementField(field, i), list[i])
	}
	return list
}

// Config returns a copy of a driver's options with their real values. It only fills in entrypoint and labels. The
// servers check or authorize other options, and they would have checked the placeholder instead of the real value.
func (s SensitiveValues) Config(config map[string]any) map[string]any {
	config = maps.Clone(config)
	if words, _ := OptionStrings(config["entrypoint"]); len(words) > 0 {
		config["entrypoint"] = s.List("config.entrypoint", words)
	}
	if written, _ := OptionStringMap(config["labels"]); len(written) > 0 {
		labels := map[string]any{}
		for _, key := range sortedKeys(written) {
			labels[key] = s.Text("config.labels."+key, written[key])
		}
		config["labels"] = labels
	}
	return config
}

// configValues returns the values that belong to the driver's options.
func (s SensitiveValues) configValues() SensitiveValues {
	return SensitiveValues(nil).withPrefixed(s, "config.")
}

// withPrefixed adds the other values whose keys have the prefix. Like append, it may change s.
func (s SensitiveValues) withPrefixed(other SensitiveValues, prefix string) SensitiveValues {
	for _, field := range sortedKeys(other) {
		if !strings.HasPrefix(field, prefix) {
			continue
		}
		if s == nil {
			s = SensitiveValues{}
		}
		s[field] = other[field]
	}
	return s
}

func (s SensitiveValues) validate() error {
	if len(s) > maxEntries {
		return tooMany("", "sensitive values", maxEntries, len(s))
	}
	for _, field := range sortedKeys(s) {
		switch {
		case len(field) > maxText || !printable(field):
			return errorAt("", "invalid field %.80q for a sensitive value", field)
		case len(s[field]) > maxValue || strings.ContainsRune(s[field], 0):
			return errorAt("", "%.80s must be at most %d bytes and must not contain NUL characters", field, maxValue)
		}
	}
	return nil
}
