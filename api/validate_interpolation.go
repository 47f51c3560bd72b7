package api

import (
	"fmt"
	"slices"
	"strings"
)

// validateVariables rejects references to ${CUBE_...} variables that are not defined for any instance of the task.
// Otherwise, a typo would go unnoticed until the new instance starts, by which time the old one has stopped.
func (j *Job) validateVariables(t *Task) error {
	if err := j.checkVariables(t); err != nil {
		return err
	}
	for i := range t.Parts {
		p := &t.Parts[i]
		if err := j.checkVariables(p.AsTask(t)); err != nil {
			return in(fmt.Sprintf("%s %q", p.Kind, p.Name), err)
		}
	}
	if t.Release != nil {
		return in("release", j.checkVariables(t.releaseTask()))
	}
	return nil
}

func (j *Job) checkVariables(t *Task) error {
	known := j.Variables(t)
	checkInput := func(key, text string, sensitive bool) error {
		_, unknown := Interpolate(text, func(name string) (string, bool) {
			return "", !strings.HasPrefix(name, "CUBE_") || slices.Contains(known, VariableName(name))
		})
		if len(unknown) == 0 {
			return nil
		}
		if sensitive {
			return errorAt(key, "%s: the sensitive value refers to an unknown ${CUBE_...} variable", key)
		}
		return errorAt(key, "%s: unknown variable ${%s}: %s", key, unknown[0], suggestVariables(unknown[0], known))
	}
	check := func(key, text string) error {
		if err := checkNoSecrets(key, text); err != nil {
			return err
		}
		return checkInput(key, text, false)
	}
	for _, f := range []struct{ key, text string }{{"image", t.Image}, {"command", t.Command}, {"user", t.User},
		{"work_dir", t.WorkDir}} {
		if err := check(f.key, f.text); err != nil {
			return err
		}
	}
	for _, arg := range t.Args {
		if err := check("args", arg); err != nil {
			return err
		}
	}
	if err := t.checkInputs(checkInput); err != nil {
		return err
	}
	return in("config", checkStrings("config", t.Config, check))
}

// checkStrings applies the given check function to each string in the driver options.
func checkStrings(key string, value any, check func(key, text string) error) error {
	switch value := value.(type) {
	case string:
		return check(key, value)
	case []any:
		for _, v := range value {
			if err := checkStrings(key, v, check); err != nil {
				return err
			}
		}
	case map[string]any:
		for _, k := range sortedKeys(value) {
			if err := checkStrings(k, value[k], check); err != nil {
				return err
			}
		}
	}
	return nil
}

// suggestVariables suggests valid variables of the same kind as the given variable. For example, if a variable refers
// to an unknown port, it lists the task's port variables.
func suggestVariables(name string, known []string) string {
	kind := name
	if parts := strings.SplitN(name, "_", 3); len(parts) == 3 {
		kind = parts[0] + "_" + parts[1] + "_"
	}
	same := slices.DeleteFunc(slices.Clone(known), func(k string) bool { return !strings.HasPrefix(k, kind) })
	if len(same) == 0 {
		same = known
	}
	return "known variables are " + FirstOf(same, 5)
}
