package submit

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/moby/patternmatcher"
	"github.com/moby/patternmatcher/ignorefile"

	"cube/api"
	"cube/command/cli"
	"cube/command/project"
)

// dockerignore is a file that keeps other files out of a build's context. It need not exist.
type dockerignore struct {
	root                      *project.Root
	path, context, dockerfile string
}

// ignoreFiles returns the files that may apply to a build. BuildKit uses the last one, and the legacy builder the
// first.
func ignoreFiles(root *project.Root, j *api.Job, b api.Build) []dockerignore {
	dir := resolvePath(filepath.Dir(j.Source.FileName), b.Context)
	dockerfile := resolvePath(dir, b.Dockerfile)
	files := []dockerignore{{root, filepath.Join(dir, ".dockerignore"), dir, dockerfile}}
	if own := dockerfile + ".dockerignore"; cli.IsFile(own) {
		files = append(files, dockerignore{root, own, dir, dockerfile})
	}
	return files
}

// admitted returns those of the paths that the build can copy, as names within the context.
func (d dockerignore) admitted(paths ...string) (names []string) {
	text, _ := readProjectFile(d.root, d.path, api.MaxSourceBytes)
	patterns, _ := ignorefile.ReadAll(strings.NewReader(text)) // Docker reports an invalid file.
	dir, _ := filepath.Abs(d.context)
	for _, path := range paths {
		path, _ = filepath.Abs(path)
		name, err := filepath.Rel(dir, path)
		if err != nil || !filepath.IsLocal(name) {
			continue
		}
		name = filepath.ToSlash(name)
		ignored, _ := patternmatcher.MatchesOrParentMatches(name, patterns)
		if !ignored && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// secretFiles returns the paths of the jobs' env files and build secrets.
func secretFiles(jobs ...*api.Job) (paths []string) {
	for _, j := range jobs {
		dir := filepath.Dir(j.Source.FileName)
		for _, f := range j.Source.EnvFiles {
			paths = append(paths, resolvePath(dir, f.Path))
		}
		for _, b := range j.Builds() {
			for _, secret := range b.Secrets {
				paths = append(paths, resolvePath(dir, cmp.Or(secret.File, dotEnv)))
			}
		}
	}
	return paths
}

// warnAboutCopiedSecrets only warns, because the Dockerfile may not copy the files, or may need them.
func warnAboutCopiedSecrets(s *cli.Session, root *project.Root, j *api.Job, b api.Build, copied *project.Build,
	composeSecrets []string) {
	files := ignoreFiles(root, j, b)
	d := files[len(files)-1]
	for _, name := range d.admitted(slices.Concat(secretFiles(j), composeSecrets)...) {
		if !cli.IsFile(filepath.Join(copied.Context, name)) {
			continue
		}
		fmt.Fprintln(s.Stderr, cli.Printable(fmt.Sprintf("Warning: the build can copy %s into the image, where it is not secret. Add it to %s", name, d.path)))
	}
}

// extendIgnoreFiles keeps secrets out of the jobs' images. It also excludes the task file and .git, so that an edit or
// a commit alone doesn't make a new image.
func extendIgnoreFiles(ctx context.Context, s *cli.Session, jobs []*api.Job) error {
	root := project.New(project.Repository("."), nil) // -allow-read permits no writes.
	for _, j := range jobs {
		for _, b := range j.Builds() {
			for _, d := range ignoreFiles(root, j, b) {
				if _, err := root.Resolve(d.context); err != nil {
					continue // The build refuses such a context.
				}
				lines := d.missingLines(ctx, s, append(secretFiles(jobs...), j.Source.FileName))
				if len(lines) == 0 {
					continue
				}
				if err := d.add(lines); err != nil {
					return cli.Failed(cli.PlainPathError(err), "adding %s to %q", strings.Join(lines, ", "), d.path)
				}
				message := fmt.Sprintf("Added to %s, to keep them out of the image: %s", d.path, strings.Join(lines, " "))
				fmt.Fprintln(s.Stdout, cli.Printable(message))
			}
		}
	}
	return nil
}

func (d dockerignore) missingLines(ctx context.Context, s *cli.Session, paths []string) []string {
	lines := d.admitted(filepath.Join(d.context, "**", dotEnv+".*"))
	if len(lines) > 0 {
		// Committed files such as .env.example are not secrets, and some builds need them.
		tracked, _ := runGit(ctx, s, d.context, "ls-files", "--", dotEnv+".*", "*/"+dotEnv+".*")
		for name := range strings.FieldsSeq(tracked) {
			if path := filepath.Join(d.context, name); len(d.admitted(path)) > 0 {
				lines = append(lines, "!"+name)
			}
		}
	}
	paths = slices.DeleteFunc(paths, func(path string) bool { return filepath.Base(path) == dotEnv })
	paths = append(paths, filepath.Join(d.context, "**", dotEnv))
	text, _ := readProjectFile(d.root, d.dockerfile, api.MaxSourceBytes)
	needsGit := regexp.MustCompile(`[ =/]\.git\b|git (describe|rev-parse|log)`).MatchString(text)
	if !needsGit {
		paths = append(paths, filepath.Join(d.context, ".git"))
	}
	copiesDotEnv := regexp.MustCompile(`(?im)^(COPY|ADD)\b.*[ /]\.env `).MatchString(text)
	if copiesDotEnv {
		fmt.Fprintf(s.Stderr, "Warning: remove the line that copies .env from %s. The task gets the values as environment variables\n", cli.Printable(d.dockerfile))
	}
	return append(lines, d.admitted(paths...)...)
}

// add appends lines to the file.
func (d dockerignore) add(lines []string) error {
	text := strings.Join(lines, "\n") + "\n"
	if old, _ := readProjectFile(d.root, d.path, api.MaxSourceBytes); old != "" && !strings.HasSuffix(old, "\n") {
		text = "\n" + text
	}
	return d.root.Append(d.path, text)
}
