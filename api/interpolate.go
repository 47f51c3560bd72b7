package api

import (
	"fmt"
	"slices"
	"strings"

	"cube/api/brief"
)

// RuntimeRoots returns the name prefixes of the variables that the client interpolates when an instance starts. All
// other variables must be known when the task file is parsed.
func RuntimeRoots() []string { return []string{"node", "attr", "meta", "CUBE_"} }

// IsRuntimeName reports whether name is a variable or secret that only the client can resolve.
func IsRuntimeName(name string) bool {
	for _, r := range RuntimeRoots() {
		if isUnderRoot(name, r) {
			return true
		}
	}
	_, secret := ParseSecretReference(name)
	return secret
}

// isUnderRoot reports whether a variable belongs to one of the RuntimeRoots.
func isUnderRoot(name, root string) bool {
	if root == "CUBE_" { // This one is a plain prefix, without a dot after it.
		return strings.HasPrefix(name, root)
	}
	return name == root || strings.HasPrefix(name, root+".")
}

// Interpolate expands runtime variables of the form ${name} in s, resolving them with the lookup function. Names that
// cannot be resolved are returned in order of appearance. Any other ${...} expression is left for the instance's shell
// to expand.
func Interpolate(s string, lookup func(name string) (string, bool)) (out string, unknown []string) {
	if !strings.Contains(s, "${") {
		return s, nil
	}
	var b strings.Builder
	for {
		i := strings.Index(s, "${")
		if i < 0 {
			break
		}
		end := strings.IndexByte(s[i:], '}')
		if end < 0 {
			break
		}
		// Only the innermost expression can be a runtime variable, as in ${HOST:-${node.name}}.
		inner := strings.LastIndex(s[i:i+end], "${")
		i, end = i+inner, end-inner
		name := strings.TrimSpace(s[i+2 : i+end])
		b.WriteString(s[:i])
		if !IsRuntimeName(name) {
			b.WriteString("${")
			s = s[i+2:]
			continue
		}
		if value, ok := lookup(name); ok {
			b.WriteString(value)
		} else {
			unknown = append(unknown, name)
		}
		s = s[i+end+1:]
	}
	b.WriteString(s)
	return b.String(), unknown
}

// Variables returns the sorted names of the CUBE_ variables that a task can use as ${NAME}. Hyphens in labels become
// underscores in these names.
func (j *Job) Variables(t *Task) []string {
	names := []string{"CUBE_ALLOC_ID", "CUBE_ALLOC_NAME", "CUBE_ALLOC_INDEX", "CUBE_JOB_NAME", "CUBE_TASK_NAME",
		"CUBE_NAMESPACE", "CUBE_NODE_ID", "CUBE_NODE_NAME", "CUBE_DATACENTER", "CUBE_CPU", "CUBE_MEMORY"}
	for _, p := range t.Ports {
		label := VariableName(p.Label)
		names = append(names, "CUBE_IP_"+label, "CUBE_ADDR_"+label, "CUBE_HOST_PORT_"+label, "CUBE_PORT_"+label)
	}
	if t.StableAddress {
		names = append(names, AddressVariable)
	}
	for _, d := range t.Devices {
		device := "CUBE_DEVICE_" + strings.ToUpper(VariableName(d.Type))
		names = append(names, device, device+"_SHARE")
	}
	for _, v := range t.Mounts() {
		names = append(names, "CUBE_VOLUME_"+VolumeKey(v.Name))
	}
	if len(t.EphemeralDisks) > 0 {
		names = append(names, "CUBE_ALLOC_DIR")
	}
	if len(t.Artifacts) > 0 {
		names = append(names, ArtifactsVariable)
	}
	if t.DispatchPayload != nil {
		names = append(names, "CUBE_PAYLOAD_FILE")
	}
	if slices.ContainsFunc(t.Templates, Template.InSecretsDirectory) {
		names = append(names, SecretsVariable)
	}
	var keys []string
	if p := j.Parameterized; p != nil {
		keys = slices.Concat(p.MetaRequired, p.MetaOptional)
	}
	if d := j.Dispatched; d != nil {
		keys = d.Keys
	}
	for _, key := range keys {
		names = append(names, "CUBE_META_"+key)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// VariableName replaces the hyphens in label with underscores, because shells do not allow hyphens in variable names.
func VariableName(label string) string { return strings.ReplaceAll(label, "-", "_") }

// VolumeKey converts a volume name to the NAME part of its CUBE_VOLUME_NAME variable.
func VolumeKey(name string) string { return strings.ToUpper(strings.ReplaceAll(name, "-", "_")) }

// validateVariables rejects references to ${CUBE_...} variables that are not defined for any instance of the task.
// Otherwise, a typo would go unnoticed until the new instance starts, by which time the old one has stopped.
func (j *Job) validateVariables(t *Task) error {
	if err := j.checkVariables(t); err != nil {
		return err
	}
	for i := range t.Parts {
		p := &t.Parts[i]
		if err := j.checkVariables(p.AsTask(t)); err != nil {
			return inBlock(fmt.Sprintf("%s %q", p.Kind, p.Name), err)
		}
	}
	if t.Release != nil {
		return inBlock("release", j.checkVariables(t.releaseTask()))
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
		if obstacle := j.addressObstacle(t); unknown[0] == AddressVariable && obstacle != "" {
			return errorAt(key, "%s: ${%s} %s", key, AddressVariable, obstacle)
		}
		return errorAt(key, "%s: unknown variable ${%s}: %s", key, unknown[0], suggestVariables(unknown[0], known))
	}
	check := func(key, text string) error {
		if err := checkNoSecrets(key, text); err != nil {
			return err
		}
		return checkInput(key, text, false)
	}
	fields := []struct{ key, text string }{
		{"image", t.Image},
		{"command", t.Command},
		{"user", t.User},
		{"work_dir", t.WorkDir},
	}
	for _, f := range fields {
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
	return inBlock("config", checkStrings("config", t.Config, check))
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
	return "known variables are " + brief.List(same, 5)
}
