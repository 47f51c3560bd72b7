// Package compose loads Compose projects with compose-go, the library behind Docker Compose. It adds two things: a
// project only reads the files that it may, and the values of its variables stay recognizable, so that they can be
// encrypted. Package convert turns the result into a job.
package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/consts"
	"github.com/compose-spec/compose-go/v2/interpolation"
	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/paths"
	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/tree"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/sirupsen/logrus"

	"cube/api"
	"cube/jobspec/convert"
	"cube/jobspec/shell"
)

// Options says which project to load.
type Options struct {
	Dir string // the project's directory
	// File is the only file to start from, as with Compose's -f. If it is nil, the directory's default files are used.
	File      *File
	Shell     map[string]string // the environment, which overrides .env
	Variables map[string]string // these override Shell
	Namespace string            // .env.NAMESPACE overrides .env
	Profiles  []string          // if empty, COMPOSE_PROFILES applies
	// EnvFiles take the place of .env, as with Compose's --env-file. Their names start at the working directory.
	EnvFiles []File
	// KeepVariables is for a task file that is saved, and so must follow later changes of the variables.
	KeepVariables bool
	// ReadCompose and ReadEnv read the two kinds of files, given their absolute paths. They decide what the project may
	// read. Their errors must not include the path. ReadCompose also reads Dockerfiles.
	ReadCompose, ReadEnv func(path string) (string, error)
	// Exists reports whether the project has a file or directory, readable or not.
	Exists func(path string) bool
	// Deployed returns the project's job, or nil if there is none. Without it, only the profiles choose the services.
	Deployed func(project string) (*api.JobStatus, error)
	// Warn gets the warnings about variables that are not set, also if the project then fails to load. It may be nil.
	Warn func(text string)
}

// File is a file that the user has named.
type File struct{ Name, Text string }

// Project is a loaded project.
type Project struct {
	convert.Project
	Dir         string   // the absolute directory of the first file
	MainFile    string   // the first file's name, in Options.Dir
	Files       []string // the absolute paths of all Compose files
	SecretFiles []string // the absolute paths of the env files and the files of secrets
	FromShell   []string // the variables that the project took from Options.Shell
	Kept        []string // the services that are only included because they are running

	options Options
}

// Find returns the path of the file that Compose would start from in dir, or "".
func Find(dir string) string {
	return firstIn(exists, dir, "compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml")
}

// NamesFiles reports whether the text of a .env file makes its directory a project.
func NamesFiles(env string) bool {
	values := map[string]string{}
	// Loading the project reports an invalid line.
	_, err := shell.ParseEnvFile(env, values, func(string) (string, bool) { return "set", true })
	_, found := values[consts.ComposeFilePath]
	return found || (err != nil && strings.Contains(env, consts.ComposeFilePath))
}

func firstIn(exists func(string) bool, dir string, names ...string) string {
	for _, name := range names {
		if path := filepath.Join(dir, name); exists(path) {
			return path
		}
	}
	return ""
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

func absolute(dir, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}

// load holds the state for loading one project.
type load struct {
	Options
	dir       string // absolute
	files     *files
	variables *variables
	hostPaths map[string]bool
	refused   []loader.UnsupportedAttribute
}

// open finds the files to start from.
func open(o Options) (l *load, start []types.ConfigFile, err error) {
	logrus.SetOutput(io.Discard) // compose-go would print warnings in its own format.
	l = &load{Options: o, hostPaths: map[string]bool{}}
	l.dir, err = filepath.Abs(o.Dir)
	if err != nil {
		return nil, nil, err
	}
	l.files, err = newFiles(o)
	if err != nil {
		return nil, nil, err
	}
	l.variables, err = newVariables(o, l.files, l.dir)
	if err != nil {
		return nil, nil, err
	}
	start, err = l.startFiles()
	return l, start, err
}

// Name returns the project's name and Project.Dir. Unlike Load, it only needs the variables that the name has.
func Name(o Options) (name, dir string, _ error) {
	l, start, err := open(o)
	if err != nil {
		return "", "", err
	}
	var written string
	for _, d := range l.files.documents {
		var top struct{ Name string }
		if err := d.root.Decode(&top); err != nil {
			return "", "", l.files.plainError(fmt.Errorf("%s: %w", d.path, err))
		}
		written = cmp.Or(top.Name, written)
	}
	written, err = template.Substitute(written, types.Mapping(l.variables.values).Resolve)
	dir = filepath.Dir(start[0].Filename)
	name = cmp.Or(l.variables.setting(consts.ComposeProjectName), loader.NormalizeProjectName(written),
		loader.NormalizeProjectName(filepath.Base(dir)))
	return name, dir, err
}

// Load reads a project as 'docker compose' does.
func Load(ctx context.Context, o Options) (*Project, error) {
	l, start, err := open(o)
	if err != nil {
		return nil, err
	}
	defer l.variables.unset.report(l.files, o.Warn)
	refs := newReferences(l.files, l.variables)
	defer refs.close()
	p, err := l.run(ctx, start, refs)
	if err != nil {
		return nil, refs.explain(err)
	}
	if err := l.enableScheduled(ctx, p, start, refs); err != nil {
		return nil, refs.explain(err)
	}
	kept, err := l.keepDeployed(p)
	if err != nil {
		return nil, err
	}
	if len(p.Services) == 0 {
		return nil, errors.New("the project has no services to run: add one, or choose a profile with -profile")
	}
	if o.KeepVariables {
		l.variables.kept = refs.written(p)
	}
	if err := l.variables.resolve(p); err != nil {
		return nil, err
	}
	p.WorkingDir = l.dir
	secretFiles := l.secretFiles(p)
	p = p.WithoutUnnecessaryResources()
	return &Project{
		Project: convert.Project{Project: p, Hidden: &l.variables.hidden, Written: l.variables.kept,
			Refused: l.refusedIn(p), HostPaths: l.hostPaths, Exists: o.Exists, ReadFile: o.ReadCompose,
			Position: l.files.position},
		Dir:         filepath.Dir(start[0].Filename),
		MainFile:    filepath.Join(o.Dir, filepath.Base(start[0].Filename)),
		Files:       slices.Sorted(maps.Keys(l.files.compose)),
		SecretFiles: secretFiles,
		Kept:        kept,
		options:     o,
		FromShell:   slices.Sorted(maps.Keys(l.variables.fromShell)),
	}, nil
}

// secretFiles returns the paths of the project's env files and secrets. It includes the env files of services whose
// profile is off, because another service may mount their directory.
func (l *load) secretFiles(p *types.Project) []string {
	paths := slices.Collect(maps.Keys(l.files.env))
	for _, s := range p.DisabledServices {
		for _, f := range s.EnvFiles {
			paths = append(paths, f.Path)
		}
	}
	for _, secret := range p.Secrets {
		if secret.File != "" {
			paths = append(paths, secret.File)
		}
	}
	slices.Sort(paths)
	return paths
}

func (l *load) startFiles() (start []types.ConfigFile, err error) {
	if f := l.File; f != nil {
		path := filepath.Join(l.dir, filepath.Base(f.Name))
		return []types.ConfigFile{{Filename: path}}, l.files.add(path, f.Text)
	}
	mainFile := cmp.Or(Find(l.dir), "compose.yaml")
	overrideFile := firstIn(l.Exists, l.dir, "compose.override.yml", "compose.override.yaml",
		"docker-compose.override.yml", "docker-compose.override.yaml")
	names := []string{mainFile, overrideFile}
	if list := l.variables.setting(consts.ComposeFilePath); list != "" {
		separator := cmp.Or(l.variables.setting(consts.ComposePathSeparator), string(os.PathListSeparator))
		names = strings.Split(list, separator)
	}
	for _, name := range names {
		if name == "" {
			continue
		}
		path := absolute(l.dir, name)
		if _, err := l.files.readCompose(path); err != nil {
			return nil, err
		}
		start = append(start, types.ConfigFile{Filename: path})
	}
	if len(start) == 0 {
		return nil, errors.New("COMPOSE_FILE names no file")
	}
	return start, nil
}

func (l *load) run(ctx context.Context, start []types.ConfigFile, refs *references) (_ *types.Project, err error) {
	defer func() { // compose-go uses some values before it has checked their types.
		if problem := recover(); problem != nil {
			err = fmt.Errorf("a value has the wrong type (%v)", problem)
		}
	}()
	dir := filepath.Dir(start[0].Filename)
	for i, f := range start {
		start[i].Content, err = refs.rewrite(source{path: f.Filename, dir: dir})
		if err != nil {
			return nil, err
		}
	}
	var patterns []loader.UnsupportedAttributePattern
	for key := range convert.RefusedKeys() {
		patterns = append(patterns, loader.UnsupportedAttributePattern{Path: key})
	}
	details := types.ConfigDetails{WorkingDir: dir, ConfigFiles: start, Environment: maps.Clone(l.variables.values)}
	report := func(found []loader.UnsupportedAttribute) { l.refused = found }
	var options *loader.Options
	model, err := loader.LoadModelWithContext(ctx, details, loader.WithUnsupportedAttributesCheck(patterns, report),
		func(o *loader.Options) {
			options = o
			name := l.variables.setting(consts.ComposeProjectName)
			o.SetProjectName(cmp.Or(name, loader.NormalizeProjectName(filepath.Base(dir))), name != "")
			o.Profiles = l.Profiles
			if len(o.Profiles) == 0 {
				o.Profiles = strings.Fields(strings.ReplaceAll(l.variables.setting(consts.ComposeProfiles), ",", " "))
			}
			o.SkipResolveEnvironment = true
			o.SkipResolveLabels = true
			o.ResourceLoaders = []loader.ResourceLoader{refs}
			o.Interpolate.Substitute = l.variables.substitute
			h := hooks(maps.Clone(o.Interpolate.TypeCastMapping))
			l.variables.addHooks(h)
			h.add(refs.resolve, "include.[] services.*.extends.file jobs.*.extends.file")
			h.add(l.noteHostPath, "services.*.volumes.[] services.*.volumes.[].source")
			o.Interpolate.TypeCastMapping = h
		})
	if err != nil {
		return nil, err
	}
	dependencies := takeDependencies(model)
	p, err := loader.ModelToProject(model, options, details)
	if err != nil {
		return nil, err
	}
	return p, dependencies.restore(p)
}

// hooks are the functions that compose-go calls with a key's text, right after it has substituted the variables. They
// run for every file, before anything is merged or included, and their result replaces the text.
type hooks map[tree.Path]interpolation.Cast

func (h hooks) add(hook interpolation.Cast, keys string) {
	for key := range strings.FieldsSeq(keys) {
		h[tree.Path(key)] = hook
	}
}

// noteHostPath records an absolute path, before compose-go makes all paths absolute.
func (l *load) noteHostPath(mount string) (any, error) {
	source, _, _ := strings.Cut(mount, ":")
	source = paths.ExpandUser(source)
	if strings.HasPrefix(source, "/") {
		l.hostPaths[source] = true
		l.hostPaths[filepath.Clean(source)] = true
	}
	return mount, nil
}

// refusedIn leaves out the keys that have no value, or whose service is in a profile that is off.
func (l *load) refusedIn(p *types.Project) (keys []string) {
	for _, a := range l.refused {
		parts := append(a.Path.Parts(), "") // A top-level key would have no parts[1].
		_, off := p.DisabledServices[tree.Path(parts[1]).String()]
		if off && parts[0] == "services" {
			continue
		}
		if a.Value == nil {
			continue
		}
		// These two keys default to something other than zero.
		zeroCounts := a.Path.Last() == "use_service_name_alias" || a.Path.Last() == "umask"
		if zeroCounts || !reflect.ValueOf(a.Value).IsZero() {
			keys = append(keys, string(a.Path))
		}
	}
	return keys
}
