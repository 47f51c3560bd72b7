package jobspec

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"

	"cube/api"
	"cube/api/textfile"
	"cube/jobspec/shell"
)

// ReadFunc returns the contents of a file that a task file refers to. A relative path starts at the task file's
// directory. The error must not include the path.
type ReadFunc func(path string) (string, error)

// ErrWithheld is wrapped by the error of a ReadFunc for a .env that is meant for another namespace. A task's own
// env_file then counts as missing.
var ErrWithheld = errors.New("the file is meant for another namespace")

// ReadFiles calls read for the files that sub's task file refers to, and returns the value for sub.Files. It only fails
// if one of them is needed, and is unreadable or invalid.
func ReadFiles(sub api.Submission, read ReadFunc) (map[string]string, error) {
	files := map[string]string{}
	p := newParser([]byte(sub.Source), sub.FileName, sub.Variables)
	p.read = func(name string) (string, error) {
		if text, ok := files[name]; ok {
			return text, nil
		}
		text, err := read(name)
		if err != nil {
			return "", err
		}
		files[name] = text
		return text, nil
	}
	if _, err := p.parseFile(sub.Namespace); err != nil && p.badFile {
		return nil, err
	}
	for name, text := range files {
		if !utf8.ValidString(text) { // It is an env file. JSON would damage its UTF-16.
			files[name] = textfile.Decode(text)
		}
	}
	return files, nil
}

// notSentError is the error on a server for a file that was not sent with the task file. It wraps fs.ErrNotExist.
type notSentError struct{}

func (notSentError) Error() string {
	return "it was not sent with the task file; use 'cube task run' on the computer that has it"
}

func (notSentError) Unwrap() error { return fs.ErrNotExist }

// readFrom returns a ReadFunc that only knows the given files.
func readFrom(files map[string]string) ReadFunc {
	return func(name string) (string, error) {
		text, ok := files[name]
		if !ok {
			return "", notSentError{}
		}
		return text, nil
	}
}

// contents returns the bytes of a file that the task file refers to.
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
		p.badFile = true
		return "", fmt.Errorf("cannot read %.200q: %w", name, err)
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
			if firstInvalidByte([]byte(text)) >= 0 {
				p.badFile = true
				return cty.NilVal, fmt.Errorf("cannot read %.200q: it is not UTF-8 text", name)
			}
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

// maxEnvFiles limits the list in env_file, which is stored with the job.
const maxEnvFiles = 16

// EnvFileNames returns the files that stand for an env file in a namespace: the file itself, and for .env an optional
// one such as .env.staging, which overrides it. The reader decides whether that namespace gets .env itself.
func EnvFileNames(name, namespace string) []string {
	inDefault := namespace == "" || namespace == api.DefaultNamespace
	if path.Base(name) != ".env" || inDefault {
		return []string{name}
	}
	return []string{name, strings.TrimSuffix(name, ".env") + OwnEnvFile(namespace)}
}

// OwnEnvFile returns the name of a namespace's env file. Previews share that of their parent.
func OwnEnvFile(namespace string) string { return ".env." + string(api.RootNamespace(namespace)) }

// isFileName reports whether v is a string that is neither empty nor too long.
func isFileName(v cty.Value) bool {
	if v.IsNull() || v.Type() != cty.String {
		return false
	}
	return v.AsString() != "" && len(v.AsString()) <= maxFileName
}

// envFiles returns the files that env_file names.
func (b *body) envFiles() (files []api.EnvFile, rng hcl.Range) {
	v, rng, ok := b.value("env_file", 0)
	if !ok {
		return nil, rng
	}
	names := []cty.Value{v}
	if isList(v) {
		names = v.AsValueSlice()
	}
	if len(names) > maxEnvFiles {
		b.p.addf(rng, "env_file must not list more than %d files", maxEnvFiles)
		return nil, rng
	}
	for _, name := range names {
		if !isFileName(name) {
			b.p.addf(rng, `env_file must be a path or a list of paths, such as ".env"`)
			return nil, rng
		}
		paths := EnvFileNames(path.Clean(name.AsString()), b.p.namespace)
		// A preview's reader finds a .env that is meant for it. Other namespaces may have to do without.
		withheld := len(paths) > 1 && !api.IsPreview(b.p.namespace)
		for i, name := range paths {
			files = append(files, api.EnvFile{Path: name, Optional: i > 0 || withheld})
		}
	}
	return files, rng
}

// readEnv reads env_file and env, which overrides it. It returns a sorted list of the keys whose values are sensitive.
// An env file usually holds passwords, and nothing says which lines do, so all of its values are sensitive.
//
// If record is not nil, it is called for each file, and a missing file is left for the servers to fill in.
func (b *body) readEnv(to *map[string]string, record func(api.EnvFile)) (secret []string) {
	secret = b.stringMap("env", to, runtimeNames|sensitiveValues)
	env := map[string]string{}
	origin := map[string]int{} // the last file that sets each key
	files, rng := b.envFiles()
	for i, f := range files {
		own := map[string]string{}
		err := b.p.readEnvFile(f.Path, own, firstOf(b.p.inputs, *to, own, env))
		isDotEnv := path.Base(f.Path) == ".env"
		mayBeMissing := record != nil || (f.Optional && !isDotEnv)
		withheld := record != nil && errors.Is(err, ErrWithheld)
		if withheld || (errors.Is(err, fs.ErrNotExist) && mayBeMissing) {
			files[i].Missing = true
		} else if err != nil {
			b.p.addf(rng, "%s", err)
			return secret
		}
		for key, value := range own {
			env[key] = value
			origin[key] = i
		}
	}
	for _, key := range slices.Sorted(maps.Keys(env)) {
		if _, overridden := (*to)[key]; !overridden {
			secret = append(secret, key)
			files[origin[key]].Keys = append(files[origin[key]].Keys, key)
		}
	}
	if record != nil {
		for _, f := range files {
			record(f)
		}
	}
	maps.Copy(env, *to)
	if len(env) > 0 {
		*to = env
	}
	slices.Sort(secret)
	return secret
}

// firstOf looks a name up in each of the maps in turn.
func firstOf(sources ...map[string]string) shell.Lookup {
	return func(name string) (string, bool) {
		for _, values := range sources {
			if value, set := values[name]; set {
				return value, true
			}
		}
		return "", false
	}
}

func (p *parser) readEnvFile(name string, env map[string]string, lookup shell.Lookup) error {
	text, err := p.contents(name)
	if err != nil {
		return err
	}
	before := len(env)
	size, parseErr := shell.ParseEnvFile(text, env, lookup)
	// Charge for the work even if the file is invalid.
	if err := p.spend(size + (len(env)-before)*costPerEnvLine); err != nil {
		return err
	}
	if parseErr != nil {
		p.badFile = true
		return fmt.Errorf("%.200q, %w", name, parseErr)
	}
	return nil
}

// costPerEnvLine is what it costs to keep, sort and validate a line of an env file, in bytes.
const costPerEnvLine = 128

// lookupInput returns the value that a variable was set to. As in Compose, env files don't see defaults.
func (p *parser) lookupInput(name string) (string, bool) {
	text, ok := p.inputs[name]
	return text, ok
}

// readVariableFiles sets the variables that have an env_file and that the user hasn't set.
func (p *parser) readVariableFiles() {
	given := p.lookupInput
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
			for i, file := range EnvFileNames(v.envFile, p.namespace) {
				err := p.readEnvFile(file, env, given)
				if i > 0 && errors.Is(err, fs.ErrNotExist) {
					continue // Only the first file is required.
				}
				if err != nil {
					p.addf(v.rng, "%s; to do without the file, set CUBE_VAR_%s", err, name)
					env = nil
					break
				}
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
