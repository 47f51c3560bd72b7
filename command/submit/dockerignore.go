package submit

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/moby/patternmatcher"
	"github.com/moby/patternmatcher/ignorefile"

	"cube/api"
	"cube/api/brief"
	"cube/api/textfile"
	"cube/command/cli"
	"cube/command/project"
	"cube/jobspec/convert"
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

func (d dockerignore) text() string {
	text, _ := readProjectFile(d.root, d.path, api.MaxSourceBytes)
	return text
}

func (d dockerignore) patterns() []string {
	patterns, _ := ignorefile.ReadAll(strings.NewReader(textfile.Decode(d.text()))) // Docker reports an invalid file.
	return patterns
}

// names returns the names within the context of those paths that are inside it.
func (d dockerignore) names(paths ...string) (names []string) {
	dir, _ := filepath.Abs(d.context)
	for _, file := range paths {
		file, _ = filepath.Abs(file)
		if name, err := filepath.Rel(dir, file); err == nil && filepath.IsLocal(name) {
			names = append(names, filepath.ToSlash(name))
		}
	}
	return names
}

// admitted returns those of the names that the build can copy, sorted.
func (d dockerignore) admitted(names ...string) []string {
	_, admitted := splitByPatterns(names, d.patterns()...)
	return admitted
}

// splitByPatterns sorts names into those that the patterns of an ignore file exclude, and the others.
func splitByPatterns(names []string, patterns ...string) (excluded, others []string) {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	matcher, err := patternmatcher.New(patterns)
	if err != nil {
		return nil, names // The build reports an invalid pattern.
	}
	for _, name := range names {
		if matches, _ := matcher.MatchesOrParentMatches(name); matches {
			excluded = append(excluded, name)
		} else {
			others = append(others, name)
		}
	}
	return excluded, others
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
	for _, name := range d.admitted(d.names(slices.Concat(secretFiles(j), composeSecrets)...)...) {
		if !cli.IsFile(filepath.Join(copied.Context, name)) {
			continue
		}
		fmt.Fprintln(s.Stderr, cli.Printable(fmt.Sprintf("Warning: the build can copy %s into the image, where it is not secret. Add it to %s", name, d.path)))
	}
}

// extendIgnoreFiles keeps env files out of the jobs' images. It also excludes the task file and .git, so that an edit
// or a commit alone doesn't make a new image. It names what the builds lose by that.
func extendIgnoreFiles(ctx context.Context, s *cli.Session, jobs []*api.Job) error {
	root := project.New(project.Repository("."), nil) // -allow-read permits no writes.
	for _, j := range jobs {
		for _, b := range j.Builds() {
			files := ignoreFiles(root, j, b)
			last := files[len(files)-1]
			if _, err := root.Resolve(last.context); err != nil {
				continue // The build refuses such a context.
			}
			before, err := last.inspectBuild(ctx, s)
			if err != nil {
				fmt.Fprintf(s.Stderr, "Warning: cannot check which env files the build loses: %s\n", cli.Printable(err.Error()))
			}
			for _, d := range files {
				if err := d.add(s, d.missingLines(ctx, s, before, j.Source.FileName)); err != nil {
					return err
				}
			}
			last.reportEffect(s, before)
		}
	}
	return nil
}

// buildInputs is what a build reads, of all that extendIgnoreFiles may exclude. The names are within the context.
type buildInputs struct {
	envFiles []string // includes the files in a directory with such a name
	tracked  []string // the env files that Git tracks
	copied   []string // what the Dockerfile names
	needsGit bool
}

// inspectBuild returns what the build can read now. After an error, the result only lacks the env files.
func (d dockerignore) inspectBuild(ctx context.Context, s *cli.Session) (in buildInputs, _ error) {
	text, _ := readProjectFile(d.root, d.dockerfile, api.MaxSourceBytes)
	in.copied = d.admitted(convert.CopiedPaths(text)...)
	in.needsGit = regexp.MustCompile(`[ =/"]\.git\b|git (describe|rev-parse|log)`).MatchString(text)
	tracked, _ := runGit(ctx, s, d.context, "ls-files", "-z", "--", "*"+dotEnv+"*") // There may be no repository.
	in.tracked = strings.Split(tracked, "\x00")

	build, err := d.root.CopyBuild(ctx, d.context, d.dockerfile)
	if err != nil {
		return in, err
	}
	defer build.Close()
	names, err := build.RemoveFunc(func(file string, _ fs.DirEntry) bool { return strings.Contains(file, dotEnv) })
	for i, name := range names {
		names[i] = filepath.ToSlash(name)
	}
	// A plain 'docker build' also gets the files that Cube leaves out.
	d.context, _ = d.root.Resolve(d.context) // CopyBuild has done the same.
	in.envFiles, _ = splitByPatterns(append(names, d.names(build.LeftOut...)...), envPatterns()...)
	return in, err
}

// envPatterns returns the lines that exclude all env files.
func envPatterns() []string { return []string{"**/" + dotEnv, "**/" + dotEnv + ".*"} }

func (d dockerignore) missingLines(ctx context.Context, s *cli.Session, in buildInputs, taskFile string) []string {
	sharedWithGit := d.isReadByGit(ctx, s)
	patterns := d.patterns()
	stays := func(name string) bool {
		tracked := slices.Contains(in.tracked, name)
		if path.Base(name) == dotEnv { // Only the default namespace may build with such a file.
			return tracked && sharedWithGit
		}
		// Committed files such as .env.example are not secrets, and some builds need them.
		return tracked || slices.ContainsFunc(patterns, func(p string) bool {
			return p[0] == '!' && path.Base(p[1:]) == path.Base(name)
		})
	}
	var lines []string
	for _, pattern := range envPatterns() {
		files, _ := splitByPatterns(d.admitted(in.envFiles...), pattern)
		future := d.admitted(path.Base(pattern), "**/"+pattern) // These stand for files that don't exist yet.
		if len(slices.DeleteFunc(append(future, files...), stays)) == 0 {
			continue
		}
		lines = append(lines, pattern)
		for _, name := range files {
			if stays(name) {
				lines = append(lines, exceptionFor(name))
			}
		}
	}
	if !sharedWithGit { // The task file is meant to be committed.
		for _, name := range d.admitted(d.names(taskFile)...) {
			lines = append(lines, patternFor(name))
		}
	}
	if !in.needsGit {
		lines = append(lines, d.admitted(".git")...)
	}
	return lines
}

// patternFor returns a line that matches a name. Docker has no escapes on Windows, so ? stands for special characters.
func patternFor(name string) string {
	return regexp.MustCompile(`[*\[\]\\^[:cntrl:]]|^[ #!]| $`).ReplaceAllString(name, "?")
}

// exceptionFor returns a line that admits a name. Without the slash, Git would apply it in every directory.
func exceptionFor(name string) string { return "!/" + patternFor(name) }

// isReadByGit reports whether Git takes patterns from the same file, through a link or through its configuration.
func (d dockerignore) isReadByGit(ctx context.Context, s *cli.Session) bool {
	dir, _ := filepath.Abs(d.context)
	top := project.Repository(dir)
	configured, _ := runGit(ctx, s, dir, "config", "--path", "core.excludesFile")
	exclude, _ := runGit(ctx, s, dir, "rev-parse", "--git-path", "info/exclude")
	sources := []string{resolvePath(top, configured), resolvePath(dir, exclude)}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		sources = append(sources, filepath.Join(dir, ".gitignore"))
	}
	own, err := os.Stat(d.path)
	if err != nil { // It doesn't exist yet.
		file, _ := filepath.Abs(d.path)
		return slices.Contains(sources, file)
	}
	return slices.ContainsFunc(sources, func(source string) bool {
		other, err := os.Stat(source)
		return err == nil && os.SameFile(own, other)
	})
}

// add appends lines to the file, with the line ends that it has.
func (d dockerignore) add(s *cli.Session, lines []string) error {
	if len(lines) == 0 {
		return nil
	}
	old := d.text()
	if !utf8.ValidString(old) {
		return fmt.Errorf("%s is not UTF-8 text: save it as UTF-8, and add the lines %s", d.path, strings.Join(lines, " "))
	}
	end := "\n"
	if strings.Contains(old, "\r\n") {
		end = "\r\n"
	}
	text := strings.Join(lines, end) + end
	if old != "" && !strings.HasSuffix(old, "\n") {
		text = end + text
	}
	if err := d.root.Append(d.path, text); err != nil {
		return cli.Failed(cli.PlainPathError(err), "adding %s to %q", strings.Join(lines, ", "), d.path)
	}
	message := fmt.Sprintf("Added to %s, to keep them out of the image: %s", d.path, strings.Join(lines, " "))
	fmt.Fprintln(s.Stdout, cli.Printable(message))
	return nil
}

// reportEffect reads the file again. It names what the build has lost, and the untracked env files that it still has.
func (d dockerignore) reportEffect(s *cli.Session, before buildInputs) {
	const listed = 20
	say := func(format string, args ...any) { fmt.Fprintln(s.Stderr, cli.Printable(fmt.Sprintf(format, args...))) }
	lost, left := splitByPatterns(before.envFiles, d.patterns()...)
	if len(lost) > 0 {
		for i, name := range lost { // Python's virtual environments are often in a directory named .env.
			if dir, _, ok := strings.Cut(name, dotEnv+"/"); ok {
				lost[i] = dir + dotEnv
			}
		}
		say("The build no longer sees %s. If it needs a value from there, pass that to an ARG with the build block's args",
			brief.List(slices.Compact(lost), listed))
	}
	left = slices.DeleteFunc(left, func(name string) bool { return slices.Contains(before.tracked, name) })
	if len(left) > 0 {
		say("Warning: %s still lets the build copy %s into the image, where it is not secret", d.path,
			brief.List(left, listed))
	}
	missing, _ := splitByPatterns(before.copied, d.patterns()...)
	for _, name := range missing {
		if name == dotEnv {
			say("Warning: remove the line that copies .env from %s. The task gets the values as environment variables",
				d.dockerfile)
			continue
		}
		say("Warning: %s copies %s, which the build no longer sees. Remove that line, or add !%[2]s to %s", d.dockerfile,
			name, d.path)
	}
}
