package command

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"cube/api"
	"cube/api/brief"
	"cube/command/compose"
	"cube/command/project"
	"cube/jobspec"
)

// projectFiles is the -allow-read flag. Package project decides what else a project may read.
type projectFiles struct {
	allowed stringList
	secret  []string         // the files that a Compose project names as env files or secrets
	tracked *project.Tracked // set for a preview
}

func (p *projectFiles) declare(f *flag.FlagSet) {
	f.Var(&p.allowed, "allow-read",
		"Let the project read this `path`, although it is private or outside its directory. Can be repeated.")
}

// reader returns the function that reads files for the task file or Compose file with the given name. For standard
// input, the project is the working directory.
func (p *projectFiles) reader(fileName string) jobspec.ReadFunc {
	dir := filepath.Dir(fileName)
	root := p.root(dir)
	left := api.MaxSourceBytes
	return func(name string) (string, error) {
		dir, err := project.RealPath(dir)
		if err != nil {
			return "", plainPathError(err)
		}
		text, err := readProjectFile(root, resolvePath(dir, name), left)
		left -= len(text)
		return text, err
	}
}

// repository returns the Git repository around a file. Builds and artifacts may read all of it, because task files are
// often kept beside the code's directory.
func (p *projectFiles) repository(fileName string) *project.Root {
	return p.root(project.Repository(filepath.Dir(fileName)))
}

func (p *projectFiles) root(dir string) *project.Root {
	root := project.New(dir, p.allowed)
	root.MarkSecret(p.secret)
	root.Limit(p.tracked)
	return root
}

// startAt must be called before a project is read for a namespace. It limits a preview to the files that Git tracks.
func (p *projectFiles) startAt(ctx context.Context, s *session, file sourceFile) {
	if !api.IsPreview(s.general.namespace) {
		return
	}
	dir := file.path
	if !isDirectory(dir) {
		dir = filepath.Dir(dir)
	}
	p.tracked = project.NewTracked(dir, jobspec.OwnEnvFile(s.general.namespace), func(dir string) ([]string, error) {
		out, err := runGit(ctx, s, dir, "ls-files", "-z", "--recurse-submodules")
		return strings.Split(out, "\x00"), err
	})
	if isFile(file.name()) {
		p.tracked.Add(file.name())
	}
}

// checkPreviews refuses a job that makes itself a preview, after its files were read as production's.
func (p *projectFiles) checkPreviews(jobs []*api.Job) error {
	for _, j := range jobs {
		if j.IsPreview() && p.tracked == nil {
			return fmt.Errorf("job %q is a preview, which only gets the files that Git tracks: add -namespace %s", j.Name, j.Namespace())
		}
	}
	return nil
}

// noteLeftOut names the files that a preview has had to do without, once each.
func (p *projectFiles) noteLeftOut(s *session) {
	if p.tracked == nil {
		return
	}
	if names := p.tracked.TakeLeftOut(); len(names) > 0 {
		fmt.Fprintf(s.Stderr, "The preview doesn't get what Git doesn't track: %s. Its variables belong in %s. For other files, use 'git add' or -allow-read\n",
			printable(brief.List(names, 5)), jobspec.OwnEnvFile(s.general.namespace))
	}
}

// sourceFile is a file that a command starts from, such as a task file or a Compose file.
type sourceFile struct {
	path    string
	named   bool // by the user; otherwise, the command found it in the project
	project bool // it is a directory, and known to be a Compose project
}

// name returns the path, or that of the Compose file if it is a directory.
func (f sourceFile) name() string {
	if isDirectory(f.path) {
		return cmp.Or(compose.Find(f.path), f.path)
	}
	return f.path
}

func namedFile(path string) sourceFile { return sourceFile{path: path, named: true} }

func (p *projectFiles) open(file sourceFile) (io.ReadCloser, error) {
	if file.named {
		f, err := project.OpenNamed(file.path, p.allowed...)
		return f, withAllowHint(plainPathError(err))
	}
	if err := project.CheckNamed(filepath.Dir(file.path), p.allowed...); err != nil {
		return nil, withAllowHint(err)
	}
	f, err := p.repository(file.path).Open(file.path)
	return f, withAllowHint(plainPathError(err))
}

// withAllowHint adds the flag that would lift a refusal.
func withAllowHint(err error) error {
	if refusal, ok := errors.AsType[*project.Refusal](err); ok {
		return fmt.Errorf("%w; to read it, add -allow-read %s", err, shellQuote(refusal.Path))
	}
	return err
}

// repeatFlags reconstructs the flags for a suggested command, with a leading space.
func (p *projectFiles) repeatFlags() string {
	var out strings.Builder
	for _, path := range p.allowed {
		out.WriteString(" -allow-read " + shellQuote(path))
	}
	return out.String()
}

func readProjectFile(root *project.Root, path string, limit int) (string, error) {
	f, err := root.Open(path)
	if err != nil {
		return "", withAllowHint(plainPathError(err))
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
	if err != nil {
		return "", plainPathError(err)
	}
	if len(b) > limit {
		return "", fmt.Errorf("it is too large: the limit for all files together is %d bytes", api.MaxSourceBytes)
	}
	return string(b), nil
}
