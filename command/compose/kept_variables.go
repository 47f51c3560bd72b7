package compose

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/consts"
	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/tree"
	"github.com/compose-spec/compose-go/v2/types"

	"cube/jobspec/convert"
	"cube/jobspec/shell"
)

// This file has what Options.KeepVariables adds.

// markReferences returns a valid text with a marker for each reference, also for those that are empty now.
func (v *variables) markReferences(text string, lookup template.Mapping) string {
	var out strings.Builder
	parts, _ := shell.Scan(text)
	for _, p := range parts {
		value, set := lookup(p.Name)
		mayBePassword := !set && !strings.Contains(text, "${"+p.Name) // such as the end of pa$word
		if p.Name == "" || mayBePassword {
			out.WriteString(p.Literal)
			continue
		}
		// It only fails in a word that isn't chosen.
		result, _ := template.Substitute("${"+p.Name+p.Operator+p.Word+"}", lookup)
		if p.Name == consts.ComposeProjectName { // The job's name is fixed too.
			out.WriteString(result)
			continue
		}
		h := v.describe(p.Name, value)
		if !set {
			h.Unset = true
			h.File = v.envFile
		}
		if p.Operator != "" {
			h.Operator, h.Result = p.Operator, result
		}
		if !strings.HasSuffix(p.Operator, "?") { // That word is a message.
			h.Word = v.markReferences(p.Word, lookup)
		}
		out.WriteString(v.hidden.Refer(h))
	}
	return out.String()
}

// passedOn returns the markers for the entries of a service's list that only name a variable.
func (v *variables) passedOn(service, list string) map[string]string {
	markers := map[string]string{}
	for _, w := range v.kept[service] {
		if name, ok := strings.CutPrefix(w.Key, list+"."); ok && w.Bare {
			markers[name] = w.Text
		}
	}
	return markers
}

func (v *variables) passOn(name string) string {
	return v.markReferences("${"+name+"}", types.Mapping(v.values).Resolve)
}

// filesForTask returns the service's env files if its task can read them itself, and so gets the lines that are added
// later. Otherwise, it returns nil.
func (v *variables) filesForTask(s types.ServiceConfig) []types.EnvFile {
	if !v.options.KeepVariables {
		return nil
	}
	unreadable := func(f types.EnvFile) bool { return !v.readable[f.Path] }
	unsets := slices.Contains(slices.Collect(maps.Values(s.Environment)), nil)
	if !unsets && !slices.ContainsFunc(s.EnvFiles, unreadable) {
		return s.EnvFiles
	}
	if len(s.EnvFiles) > 0 {
		v.kept[s.Name] = append(v.kept[s.Name], convert.Written{Key: "env_file"})
	}
	return nil
}

// values holds the texts of a service, or of the rest of a project, by their keys. A list has several.
type values map[string][]convert.Written

// written returns the value of convert.Project.Written. compose-go doesn't say where a value comes from, so this merges
// the files once more. It needn't be exact: a value that the project doesn't have only causes a needless finding.
func (r *references) written(p *types.Project) map[string][]convert.Written {
	c := collector{references: r, models: map[string][]map[string]any{}}
	all := map[string]values{"": {}}
	for name := range p.Services {
		all[name] = values{}
	}
	for _, s := range r.sources {
		if s.extended {
			continue
		}
		for _, model := range c.modelsOf(s.path) {
			services, _ := model["services"].(map[string]any)
			for name := range services {
				if all[name] != nil {
					c.addService(all[name], s, services, name)
				}
			}
			for _, key := range []string{"name", "include", "volumes", "networks", "secrets", "configs", "x-cube"} {
				c.add(all[""], key, tree.Path(key), model[key])
			}
		}
	}
	out := map[string][]convert.Written{}
	for name, found := range all {
		for _, key := range slices.Sorted(maps.Keys(found)) {
			out[name] = append(out[name], found[key]...)
		}
	}
	return out
}

type collector struct {
	*references
	models map[string][]map[string]any // by path
}

// modelsOf returns a file's documents, with their aliases and merge keys resolved.
func (c collector) modelsOf(path string) []map[string]any {
	if c.models[path] == nil {
		roots, _ := parse(c.files.compose[path]) // The project has loaded, so this succeeds.
		for _, root := range roots {
			var model map[string]any
			_ = root.Decode(&model)
			c.models[path] = append(c.models[path], model)
		}
	}
	return c.models[path]
}

// addService adds a service of a file, after the one that it extends. compose-go has refused cycles.
func (c collector) addService(to values, s source, services map[string]any, name string) {
	keys, _ := services[name].(map[string]any)
	base, _ := keys["extends"].(string)
	file := ""
	if extends, isMap := keys["extends"].(map[string]any); isMap {
		base, _ = extends["service"].(string)
		file, _ = extends["file"].(string)
	}
	if path := c.located[source{path: file, dir: s.dir}]; path != "" {
		for _, model := range c.modelsOf(path) {
			others, _ := model["services"].(map[string]any)
			c.addService(to, source{path: path, dir: filepath.Dir(path)}, others, base)
		}
	} else if base != "" && file == "" {
		c.addService(to, s, services, base)
	}
	for key, value := range keys {
		if key == "x-cube" || !strings.HasPrefix(key, "x-") {
			c.add(to, key, tree.NewPath("services", "*", key), value)
		}
	}
}

// add adds a value. Its path is the one that compose-go's hooks match.
func (c collector) add(to values, key string, path tree.Path, value any) {
	inList := slices.Contains(path.Parts(), tree.PathMatchList)
	if !inList && replaces(key, value) {
		delete(to, key)
	}
	switch value := value.(type) {
	case map[string]any:
		for name, inner := range value {
			if inner == nil && takesVariables(key) {
				marker := c.variables.passOn(name)
				passed := convert.Written{Key: key + "." + name, Text: marker, Hidden: true, Bare: true}
				to[passed.Key] = []convert.Written{passed}
			}
			c.add(to, key+"."+name, path.Next(name), inner)
		}
	case []any:
		for _, item := range value {
			text, _ := item.(string)
			name, _, assigns := strings.Cut(text, "=")
			switch {
			case !takesVariables(key) && key != "labels":
				c.add(to, key, path.Next(tree.PathMatchList), item)
			case strings.Contains(name, "$"): // No hook keeps the marker in a name.
				c.add(to, key, tree.PathMatchList, item)
			case assigns:
				c.add(to, key+"."+name, path.Next(name), item)
			default:
				c.add(to, key, path, map[string]any{name: nil})
			}
		}
	case string:
		if marked := c.variables.texts[value]; marked != c.variables.hidden.Reveal(marked) {
			line := matches(path, commandKeys)
			hidden := line || matches(path, textKeys)
			to[key] = append(to[key], convert.Written{Key: key, Text: marked, Hidden: hidden, Line: line})
		}
	}
}

// takesVariables reports whether a name without a value, in the list or map at a key, passes a variable on.
func takesVariables(key string) bool { return key == "environment" || key == "build.args" }

// replaces reports whether a value takes the place of what an earlier file has at its key, instead of adding to that.
func replaces(key string, value any) bool {
	switch value.(type) {
	case nil, map[string]any:
		return false
	case []any:
		return slices.Contains([]string{"command", "entrypoint", "healthcheck.test"}, key)
	}
	return true
}

func matches(path tree.Path, patterns string) bool {
	return slices.ContainsFunc(strings.Fields(patterns), func(p string) bool { return path.Matches(tree.Path(p)) })
}
