package jobspec

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"

	"cube/api"
	"cube/jobspec/shell"
)

// ReadFunc returns the contents of a file that a task file refers to. A relative path starts at the task file's
// directory. The error must not include the path.
type ReadFunc func(path string) (string, error)

// ReadFiles calls read for the files that sub's task file refers to, and returns the value for sub.Files. It only fails
// if one of them is needed and can't be read.
func ReadFiles(sub api.Submission, read ReadFunc) (map[string]string, error) {
	files := map[string]string{}
	failed := false
	p := newParser([]byte(sub.Source), sub.FileName, sub.Variables)
	p.read = func(name string) (string, error) {
		if text, ok := files[name]; ok {
			return text, nil
		}
		text, err := read(name)
		if err != nil {
			failed = true
			return "", err
		}
		files[name] = text
		return text, nil
	}
	if _, err := p.parseFile(sub.Namespace); err != nil && failed {
		return nil, err
	}
	return files, nil
}

// readFrom returns a ReadFunc that only knows the given files.
func readFrom(files map[string]string) ReadFunc {
	return func(name string) (string, error) {
		text, ok := files[name]
		if !ok {
			return "", errors.New("it was not sent with the task file; use 'cube task run' on the computer that has it")
		}
		return text, nil
	}
}

// contents returns the text of a file that the task file refers to.
func (p *parser) contents(name string) (string, error) {
	if err := refusePlaceholder(name); err != nil {
		return "", err
	}
	if name == "" {
		return "", errors.New("the path must not be empty")
	}
	if err := p.spend(costPerCall); err != nil {
		return "", err
	}
	text, err := p.read(path.Clean(name))
	if err != nil {
		return "", fmt.Errorf("cannot read %.200q: %w", name, err)
	}
	if firstInvalidByte([]byte(text)) >= 0 {
		return "", fmt.Errorf("cannot read %.200q: it is not UTF-8 text", name)
	}
	return text, p.spend(len(text))
}

// fileFunction implements file("path"). It isn't a builtin, because a file can be larger than their results.
func (p *parser) fileFunction() function.Function {
	return function.New(&function.Spec{
		Params: []function.Parameter{{Name: "path", Type: cty.DynamicPseudoType, AllowMarked: true}},
		Type:   function.StaticReturnType(cty.String),
		Impl: func(args []cty.Value, _ cty.Type) (cty.Value, error) {
			if args[0].HasMark(sensitive{}) {
				return cty.NilVal, errors.New("the path of a file cannot be sensitive")
			}
			name, err := toString(args[0])
			if err != nil {
				return cty.NilVal, function.NewArgError(0, err)
			}
			text, err := p.contents(name)
			if holdsSecrets(name, text) {
				return cty.StringVal(text).Mark(sensitive{}), err
			}
			return cty.StringVal(text), err
		},
	})
}

// holdsSecrets recognizes private keys and env files. Other files stay readable, so that a plan can show their changes.
func holdsSecrets(name, text string) bool {
	return strings.Contains(text, "PRIVATE KEY-----") || path.Ext(name) == ".env" ||
		strings.HasPrefix(path.Base(name), ".env.")
}

// readEnv reads env_file and env, which overrides it. It returns a sorted list of the keys whose values are sensitive.
// An env file usually holds passwords, and nothing says which lines do, so all of its values are sensitive.
func (b *body) readEnv(to *map[string]string) (secret []string) {
	secret = b.stringMap("env", to, runtimeNames|sensitiveValues)
	v, rng, ok := b.value("env_file", 0)
	if !ok {
		return secret
	}
	names := []cty.Value{v}
	if isList(v) {
		names = v.AsValueSlice()
	}
	lookup := func(name string) (value string, set bool) {
		if value, set = b.p.setValue(name); !set {
			value, set = (*to)[name]
		}
		return value, set
	}
	env := map[string]string{}
	for _, name := range names {
		if name.IsNull() || name.Type() != cty.String {
			b.p.addf(rng, `env_file must be a path or a list of paths, such as ".env"`)
			return secret
		}
		if err := b.p.readEnvFile(name.AsString(), env, lookup); err != nil {
			b.p.addf(rng, "%s", err)
			return secret
		}
	}
	for key := range env {
		if _, overridden := (*to)[key]; !overridden {
			secret = append(secret, key)
		}
	}
	if maps.Copy(env, *to); len(env) > 0 {
		*to = env
	}
	slices.Sort(secret)
	return secret
}

func (p *parser) readEnvFile(name string, env map[string]string, lookup shell.Lookup) error {
	text, err := p.contents(name)
	if err != nil {
		return err
	}
	before := len(env)
	size, err := shell.ParseEnvFile(text, env, lookup)
	if err := p.spend(size + (len(env)-before)*costPerEnvLine); err != nil {
		return err
	}
	if err != nil {
		return fmt.Errorf("%.200q, %w", name, err)
	}
	return nil
}

// costPerEnvLine is what it costs to keep, sort and validate a line of an env file, in bytes.
const costPerEnvLine = 128

// setValue returns the value that a variable was set to. As in Compose, env files don't see defaults.
func (p *parser) setValue(name string) (string, bool) {
	text, ok := p.inputs[name]
	return text, ok
}

// readVariableFiles sets the variables that have an env_file and that the user hasn't set.
func (p *parser) readVariableFiles() {
	given := p.setValue
	found := map[string]string{}
	files := map[string]map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(p.variables)) {
		v := p.variables[name]
		if _, set := given(name); set || v.envFile == "" {
			continue
		}
		env, known := files[v.envFile]
		if !known {
			env = map[string]string{}
			if err := p.readEnvFile(v.envFile, env, given); err != nil {
				p.addf(v.rng, "%s", err)
				env = nil
			}
			files[v.envFile] = env
		}
		if text, ok := env[name]; ok {
			found[name] = text
		} else if env == nil {
			v.missing = true
		}
	}
	maps.Copy(found, p.inputs)
	p.inputs = found
}
