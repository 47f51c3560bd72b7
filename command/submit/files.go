package submit

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"cube/api"
	"cube/api/brief"
	"cube/command/cli"
	"cube/command/compose"
	"cube/command/project"
	"cube/jobspec"
)

// Files is the -allow-read flag. Package project decides what else a project may read.
type Files struct {
	allowed cli.StringList
	secret  []string         // the files that a Compose project names as env files or secrets
	tracked *project.Tracked // set for a preview

	credentials []string // the token file and the variables files
	ownEnvFile  string   // see project.Root.WithholdDotEnv
}

// Declare declares -allow-read.
func (p *Files) Declare(f *flag.FlagSet) {
	f.Var(&p.allowed, "allow-read",
		"Let the project read this `path`, although it is private or outside its directory. Can be repeated.")
}

// reader returns the function that reads files for the task file or Compose file with the given name. For standard
// input, the project is the working directory.
func (p *Files) reader(fileName string) jobspec.ReadFunc {
	dir := filepath.Dir(fileName)
	root := p.root(dir)
	left := api.MaxSourceBytes
	return func(name string) (string, error) {
		dir, err := project.RealPath(dir)
		if err != nil {
			return "", cli.PlainPathError(err)
		}
		text, err := readProjectFile(root, resolvePath(dir, name), left)
		left -= len(text)
		return text, err
	}
}

// repository returns the Git repository around a file. Builds and artifacts may read all of it, because task files are
// often kept beside the code's directory.
func (p *Files) repository(fileName string) *project.Root {
	return p.root(project.Repository(filepath.Dir(fileName)))
}

func (p *Files) root(dir string) *project.Root {
	root := project.New(dir, p.allowed)
	root.MarkSecret(slices.Concat(p.secret, p.credentials))
	root.MarkCredentials(p.credentials)
	root.WithholdDotEnv(p.ownEnvFile)
	root.Limit(p.tracked)
	return root
}

// startAt must be called before a project is read for a namespace. It limits a preview to the files that Git tracks.
func (p *Files) startAt(ctx context.Context, s *cli.Session, file Source) {
	if !api.IsPreview(s.Flags.Namespace) {
		return
	}
	dir := file.Path
	if !cli.IsDirectory(dir) {
		dir = filepath.Dir(dir)
	}
	p.tracked = project.NewTracked(dir, jobspec.OwnEnvFile(s.Flags.Namespace), func(dir string) ([]string, error) {
		out, err := runGit(ctx, s, dir, "ls-files", "-z", "--recurse-submodules")
		return strings.Split(out, "\x00"), err
	})
	if cli.IsFile(file.Name()) {
		p.tracked.Add(file.Name())
	}
}

// checkPreviews refuses a job whose file puts it in a preview's namespace. The project has then already been read
// without the limit to the files that Git tracks.
func (p *Files) checkPreviews(jobs []*api.Job) error {
	for _, j := range jobs {
		if j.IsPreview() && p.tracked == nil {
			return fmt.Errorf("job %q is a preview, which only gets the files that Git tracks: add -namespace %s", j.Name, j.Namespace())
		}
	}
	return nil
}

// noteLeftOut prints the untracked files that a preview didn't get. It prints each file only once.
func (p *Files) noteLeftOut(s *cli.Session) {
	if p.tracked == nil {
		return
	}
	if names := p.tracked.TakeLeftOut(); len(names) > 0 {
		fmt.Fprintf(s.Stderr, "The preview doesn't get what Git doesn't track: %s. Its variables belong in %s. For other files, use 'git add' or -allow-read\n",
			cli.Printable(brief.List(names, 5)), jobspec.OwnEnvFile(s.Flags.Namespace))
	}
}

// Source is a file that a command starts from, such as a task file or a Compose file.
type Source struct {
	Path    string
	named   bool // by the user; otherwise, the command found it in the project
	project bool // it is a directory, and known to be a Compose project
}

// Name returns the path, or that of the Compose file if it is a directory.
func (f Source) Name() string {
	if cli.IsDirectory(f.Path) {
		return cmp.Or(compose.Find(f.Path), f.Path)
	}
	return f.Path
}

// NamedSource returns the source for a path that the user has typed.
func NamedSource(path string) Source { return Source{Path: path, named: true} }

func (p *Files) open(file Source) (io.ReadCloser, error) {
	if file.named {
		f, err := project.OpenNamed(file.Path, p.allowed...)
		return f, withAllowHint(cli.PlainPathError(err))
	}
	if err := project.CheckNamed(filepath.Dir(file.Path), p.allowed...); err != nil {
		return nil, withAllowHint(err)
	}
	f, err := p.repository(file.Path).Open(file.Path)
	return f, withAllowHint(cli.PlainPathError(err))
}

// withAllowHint adds the flag that would lift a refusal.
func withAllowHint(err error) error {
	if refusal, ok := errors.AsType[*project.Refusal](err); ok {
		return fmt.Errorf("%w; to read it, add -allow-read %s", err, cli.ShellQuote(refusal.Path))
	}
	return err
}

// repeatFlags reconstructs the flags for a suggested command, with a leading space.
func (p *Files) repeatFlags() string {
	var out strings.Builder
	for _, path := range p.allowed {
		out.WriteString(" -allow-read " + cli.ShellQuote(path))
	}
	return out.String()
}

func readProjectFile(root *project.Root, path string, limit int) (string, error) {
	f, err := root.Open(path)
	if err != nil {
		return "", withAllowHint(cli.PlainPathError(err))
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
	if err != nil {
		return "", cli.PlainPathError(err)
	}
	if len(b) > limit {
		return "", fmt.Errorf("it is too large: the limit for all files together is %d bytes", api.MaxSourceBytes)
	}
	return string(b), nil
}
