package compose

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/types"

	"cube/jobspec"
	"cube/jobspec/convert"
	"cube/jobspec/shell"
)

const dotEnv = ".env"

// variables substitutes a project's variables. Where a job can keep a value encrypted, it leaves a marker instead.
type variables struct {
	options  Options
	files    *files
	values   map[string]string
	origins  map[string]string // the env files that set the values
	hidden   convert.HiddenValues
	envFile  string          // where a variable that is not set would be, if a task file can read that file
	readable map[string]bool // the env files that give a task file the same values

	scope     template.Mapping // the variables of the file that compose-go is reading
	marked    string           // the text of the last substitution, with markers
	written   map[string]bool  // the values that the hooks have seen, so that they need no further hiding
	literals  map[string]bool  // YAML's numbers and booleans, which the hooks never see
	fromShell map[string]bool
	unset     *unsetVariables

	// These are only for Options.KeepVariables.
	texts map[string]string // the texts with variables, and what they are with markers
	kept  map[string][]convert.Written
}

func newVariables(o Options, f *files, dir string) (*variables, error) {
	v := &variables{options: o, files: f, values: map[string]string{}, origins: map[string]string{},
		readable: map[string]bool{}, written: map[string]bool{}, fromShell: map[string]bool{},
		unset: newUnsetVariables(), texts: map[string]string{}}
	maps.Copy(v.values, o.Shell)
	maps.Copy(v.values, o.Variables)
	found := map[string]convert.HiddenValue{}
	for _, file := range v.projectFiles(dir) {
		if err := v.readFile(file, found, nil); err != nil {
			return nil, err
		}
		if v.readable[file.Path] {
			v.envFile = file.Path
		}
	}
	for name, value := range found {
		if _, set := v.values[name]; !set {
			v.values[name] = value.Value
			v.origins[name] = value.File
		}
	}
	return v, nil
}

// projectFiles returns the env files with the project's own variables.
func (v *variables) projectFiles(dir string) (list []types.EnvFile) {
	for _, named := range v.options.EnvFiles {
		path := absolute(v.files.workingDir, filepath.Clean(named.Name))
		v.files.env[path] = named.Text
		list = append(list, types.EnvFile{Path: path, Required: true})
	}
	if len(list) > 0 {
		return list
	}
	named := v.setting("COMPOSE_ENV_FILES")
	for name := range strings.SplitSeq(cmp.Or(named, dotEnv), ",") {
		list = append(list, types.EnvFile{Path: absolute(dir, name), Required: named != ""})
	}
	return list
}

// setting returns one of Compose's own variables.
func (v *variables) setting(name string) string {
	v.noteUse(name)
	return v.values[name]
}

func (v *variables) noteUse(name string) {
	if _, given := v.options.Variables[name]; !given && v.options.Shell[name] != "" {
		v.fromShell[name] = true
	}
}

func (v *variables) hide(name, value string) string { return v.hidden.Hide(v.describe(name, value)) }

func (v *variables) describe(name, value string) convert.HiddenValue {
	h := convert.HiddenValue{Name: name, Value: value}
	if v.values[name] == value { // Otherwise, it belongs to an included project.
		h.File = v.origins[name]
		v.noteUse(name)
	}
	return h
}

func (v *variables) substitute(text string, lookup template.Mapping) (string, error) {
	v.scope = lookup
	v.marked = text
	if !strings.Contains(text, "$") {
		return text, nil
	}
	plain, err := template.Substitute(text, lookup)
	if err != nil {
		return "", substitutionError(text, lookup)
	}
	v.unset.noteText(text, lookup)
	if v.options.KeepVariables {
		v.marked = v.markReferences(text, lookup)
		v.texts[text] = v.marked
		return plain, nil
	}
	v.marked, err = template.Substitute(text, func(name string) (string, bool) {
		value, set := lookup(name)
		return v.hide(name, value), set
	})
	return plain, err
}

// substitutionError says why the variables of a text can't be substituted. compose-go's error would quote an invalid
// text, which may be a password, and the values of the variables in the message of ${NAME:?message}.
func substitutionError(text string, lookup template.Mapping) error {
	_, err := template.Substitute(text, func(name string) (string, bool) {
		value, set := lookup(name)
		if value != "" {
			value = "${" + name + "}"
		}
		return value, set
	})
	if missing, ok := errors.AsType[*template.MissingRequiredError](err); ok {
		return missing
	}
	return errors.New("a ${ starts no valid variable: write ${NAME}, or $$ for a plain $")
}

// These are the keys whose values a job can keep encrypted.
const (
	textKeys = `services.*.environment.* services.*.labels.* services.*.build.args.* configs.*.content
		services.*.command.[] services.*.entrypoint.[] services.*.healthcheck.test services.*.healthcheck.test.[]
		services.*.x-cube.backups.*.command.[] services.*.x-cube.routes.[].request_headers.*
		services.*.x-cube.release.[] services.*.x-cube.release.command.[]`
	commandKeys = `services.*.command services.*.entrypoint services.*.x-cube.release services.*.x-cube.release.command`
)

func (v *variables) addHooks(h hooks) {
	h.add(v.hideText, textKeys)
	h.add(v.hideCommand, commandKeys)
}

func (v *variables) hideText(plain string) (any, error) {
	marked := v.marked
	if v.hidden.Reveal(marked) != plain { // The text has something that looks like a marker.
		marked = v.hide("text", plain)
	}
	_, value, _ := strings.Cut(marked, "=") // A hook can't tell a map's value from an item such as NAME=value.
	v.written[marked] = true
	v.written[value] = true
	return marked, nil
}

// hideCommand splits a command line, because Compose also splits at the spaces within values.
func (v *variables) hideCommand(line string) (any, error) {
	var plain, marked types.ShellCommand
	if err := plain.DecodeMapstructure(line); err != nil {
		return nil, err
	}
	if v.options.KeepVariables && !v.hidden.SplitsAlike(v.marked) {
		return []any{convert.CommandLine + v.marked}, nil
	}
	_ = marked.DecodeMapstructure(v.marked) // If this fails, all words are hidden.
	words := make([]any, len(plain))
	for i, word := range plain {
		same := slices.IndexFunc(marked, func(m string) bool { return v.hidden.Reveal(m) == word })
		switch {
		case i < len(marked) && v.hidden.Reveal(marked[i]) == word:
			words[i] = marked[i]
		case same >= 0:
			words[i] = marked[same]
		default:
			words[i] = v.hide("argument", word)
		}
	}
	return words, nil
}

// resolve reads the services' env files and label files, and hides the values that compose-go has taken straight from
// the environment.
func (v *variables) resolve(p *types.Project) error {
	maps.Copy(v.values, p.Environment) // The project's name has been added.
	v.literals = v.files.literals()
	for _, name := range p.ServiceNames() {
		s := p.Services[name]
		s.Environment = v.revealNames(s.Environment, name, "environment")
		if s.Build != nil {
			s.Build.Args = v.revealNames(s.Build.Args, name, "build.args")
		}
		var labelFiles []types.EnvFile
		for _, path := range s.LabelFiles {
			labelFiles = append(labelFiles, types.EnvFile{Path: path, Required: true})
		}
		env, err := v.readFiles(s.EnvFiles, s.Environment.ToMapping(), "services."+name+".env_file")
		if err != nil {
			return err
		}
		labels, err := v.readFiles(labelFiles, nil, "services."+name+".label_file")
		if err != nil {
			return err
		}
		maps.Copy(labels, v.revealNames(s.Labels.ToMappingWithEquals(), name, "labels").ToMapping())
		s.Labels = types.Labels(labels)
		s.EnvFiles = v.filesForTask(s)
		if s.EnvFiles != nil { // A task would encrypt an empty value of its files, and so differ from the project's.
			maps.DeleteFunc(env, func(_, value string) bool { return v.hidden.Reveal(value) != "" })
		}
		s.Environment = env.ToMappingWithEquals().OverrideBy(s.Environment)
		p.Services[name] = s
	}
	for name, secret := range p.Secrets {
		secret.Content = v.hide(secret.Environment, secret.Content)
		p.Secrets[name] = secret
	}
	for name, config := range p.Configs {
		if config.Environment != "" {
			config.Content = v.hide(config.Environment, config.Content)
			p.Configs[name] = config
		}
	}
	return nil
}

// revealNames returns the entries with visible names. It hides the values of those that only name a variable.
func (v *variables) revealNames(entries types.MappingWithEquals, service, list string) types.MappingWithEquals {
	passedOn := v.passedOn(service, list)
	out := types.MappingWithEquals{}
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		value := entries[key]
		name, rest, assigns := strings.Cut(v.hidden.Reveal(key), "=")
		_, fromFile := v.origins[name]
		known, set := v.values[name]
		switch {
		case assigns: // The key came from a variable whose value is NAME=value.
			if value != nil && *value != "" {
				rest += "=" + v.hidden.Reveal(*value)
			}
			value = new(v.hide(name, rest))
		case passedOn[name] != "" && set:
			value = new(passedOn[name])
		case value == nil && set:
			value = new(v.hide(name, known))
		case value != nil:
			repeatsEnvFile := fromFile && known == *value // It may be passed on.
			unseenByHooks := !v.written[*value] && !v.literals[*value]
			if repeatsEnvFile || unseenByHooks {
				h := v.describe(name, *value)
				h.Literal = v.options.KeepVariables && !unseenByHooks
				value = new(v.hidden.Hide(h))
			}
		}
		out[name] = value
	}
	return out
}

// readFiles returns the hidden values of the files at a key. The files can refer to the service's own environment.
func (v *variables) readFiles(list []types.EnvFile, own types.Mapping, key string) (types.Mapping, error) {
	found := map[string]convert.HiddenValue{}
	for _, f := range list {
		if err := v.readFile(f, found, own); err != nil {
			file, line := v.files.position(key)
			return nil, fmt.Errorf("%s:%d: %s: %w", file, line, key, err)
		}
	}
	out := types.Mapping{}
	for name, value := range found {
		out[name] = v.hidden.Hide(value)
		if v.options.KeepVariables { // An empty value may change too.
			out[name] = v.hidden.Refer(value)
		}
	}
	return out, nil
}

// readFile adds the values of an env file, and of its counterpart for the namespace, to found.
func (v *variables) readFile(f types.EnvFile, found map[string]convert.HiddenValue, own types.Mapping) error {
	lookup := func(name string) (string, bool) {
		if _, set := v.values[name]; set {
			return v.setting(name), true
		}
		value, set := own[name]
		return v.hidden.Reveal(value), set
	}
	for i, path := range jobspec.EnvFileNames(filepath.ToSlash(f.Path), v.options.Namespace) {
		optional := i > 0 || !bool(f.Required)
		if optional && !v.files.isFile(path) {
			continue
		}
		text, err := v.files.readEnv(filepath.FromSlash(path))
		if err != nil {
			return err
		}
		values := map[string]string{}
		for name, earlier := range found {
			values[name] = earlier.Value
		}
		if err := v.parseEnv(path, text, f.Format, values, lookup); err != nil {
			return err
		}
		// A task file parses an env file on its own, without other variables. So only record this file as a value's
		// origin if that gives the same value.
		alone := map[string]string{}
		_, aloneErr := shell.ParseEnvFile(text, alone, func(string) (string, bool) { return "", false })
		readable := aloneErr == nil && f.Format == ""
		for name, value := range values {
			earlier, set := found[name]
			own, inFile := alone[name]
			if set && earlier.Value == value && !inFile {
				continue
			}
			origin := ""
			if aloneErr == nil && inFile && own == value {
				origin = f.Path
			}
			readable = readable && origin != ""
			found[name] = convert.HiddenValue{Name: name, Value: value, File: origin}
		}
		if i == 0 {
			v.readable[f.Path] = readable
		}
	}
	return nil
}

// parseEnv adds the values of .env, an env_file or a label_file to values. Any of them may be a secret, and what looks
// like the name of a variable may be the rest of a password with a $. So messages only name the file, line and key.
func (v *variables) parseEnv(path, text, format string, values map[string]string, lookup shell.Lookup) error {
	name := v.files.shorten(path)
	if format != "" && format != "raw" {
		return fmt.Errorf("%s: unknown format %.40q: use raw, or remove it", name, format)
	}
	parser := shell.EnvParser{Lookup: lookup, Raw: format == "raw", OnUnset: func(line int, key string) {
		v.unset.notePlace(fmt.Sprintf("%s:%d: %s", name, line, key), "put the value in single quotes")
	}}
	_, err := parser.Parse(text, values)
	if invalid, ok := errors.AsType[*shell.LineError](err); ok {
		return fmt.Errorf("%s:%d: %w", name, invalid.Line, invalid.Err)
	}
	return err
}
