package compose

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"strings"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/template"
)

// envFile is .env, an env_file or a label_file. Any value in it may be a secret, and what looks like the name of a
// variable may be the rest of a password with a $. So messages only name the file, the line and the key.
type envFile struct{ name, text, format string }

// parse adds the file's values to values, and notes those that use a variable that is not set.
func (f envFile) parse(values map[string]string, lookup dotenv.LookupFn, unset *unsetVariables) error {
	switch f.format {
	case "":
		return f.parseDotEnv(values, lookup, unset)
	case "raw":
		f.parseRaw(values, lookup)
		return nil
	}
	return fmt.Errorf("%s: unknown format %.40q: use raw, or remove it", f.name, f.format)
}

// parseRaw reads the format of 'docker run --env-file'.
func (f envFile) parseRaw(values map[string]string, lookup dotenv.LookupFn) {
	for line := range strings.Lines(f.text) {
		line = strings.TrimRight(line, "\r\n")
		line = strings.TrimLeft(line, " \t")
		name, value, set := strings.Cut(line, "=")
		if !set {
			value, set = lookup(name)
		}
		if set && !strings.HasPrefix(name, "#") {
			values[name] = value
		}
	}
}

// parseDotEnv gives compose-go one entry at a time, because that doesn't say where it has used a variable.
func (f envFile) parseDotEnv(values map[string]string, lookup dotenv.LookupFn, unset *unsetVariables) error {
	known := func(name string) (string, bool) {
		if value, set := lookup(name); set {
			return value, true
		}
		value, set := values[name]
		return value, set
	}
	for _, e := range splitEntries(f.text) {
		where := fmt.Sprintf("%s:%d", f.name, e.line)
		own, err := dotenv.ParseWithLookup(strings.NewReader(e.text), known)
		if err != nil {
			return fmt.Errorf("%s: %w", where, e.explain(err))
		}
		parse := func(text string, lookup template.Mapping) {
			_, _ = dotenv.ParseWithLookup(strings.NewReader(text), dotenv.LookupFn(lookup)) // It has just succeeded.
		}
		if e.key != "" && len(unsetIn(e.text, known, parse)) > 0 {
			unset.notePlace(where+": "+e.key, "put the value in single quotes")
		}
		maps.Copy(values, own)
	}
	return nil
}

// entry is a line of an env file, or the lines of a value in quotes.
type entry struct {
	line       int
	text       string
	key, value string // empty unless the entry assigns a value
}

// splitEntries divides a file where compose-go's parser starts a statement on a new line.
func splitEntries(text string) (entries []entry) {
	const (
		blank  = `[\t\v\f\r \x{85}\x{A0}]*`
		key    = blank + `(?:export` + blank + ` )?([^=:#\n]*)[=:]` + blank
		quoted = `(?:'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*")`
	)
	// Another statement may follow the closing quote on the same line.
	pattern := regexp.MustCompile(`(?s)(?:` + key + `((?:` + quoted + `(?:[^=:#\n]*[=:]` + blank + quoted +
		`)*)?[^\n]*)|[^\n]*)\n`)
	line := 1
	// Without the last line break, compose-go would take a name alone for a value.
	for _, m := range pattern.FindAllStringSubmatch(strings.TrimPrefix(text, "\uFEFF")+"\n", -1) {
		entries = append(entries, entry{line: line, text: m[0], key: strings.TrimSpace(m[1]), value: m[2]})
		line += strings.Count(m[0], "\n")
	}
	return entries
}

// explain replaces compose-go's error, which would quote the value.
func (e entry) explain(err error) error {
	missing, required := errors.AsType[*template.MissingRequiredError](err)
	if !required {
		return errors.New("the line is invalid: write NAME=value, and put a value with a $ in single quotes")
	}
	onlyRequirement := regexp.MustCompile(`^"?\$\{\w+:?\?[^$}]*\}"?\s*$`).MatchString(e.value)
	if onlyRequirement {
		return missing
	}
	return fmt.Errorf("%s requires a variable that has no value: set it, or put the value in single quotes to keep its $", e.key)
}
