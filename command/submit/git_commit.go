package submit

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
	"unicode"

	"cube/api"
	"cube/api/brief"
	"cube/command/cli"
	"cube/command/project"
)

// runGit returns the output of a git command that only reads. A project from an archive brings its own .git/config,
// so Git must not start any program that the configuration names.
func runGit(ctx context.Context, s *cli.Session, dir string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	options := []string{"-C", dir, "--no-optional-locks", "-c", "core.fsmonitor=false", "-c",
		"safe.bareRepository=explicit"}
	cmd := exec.CommandContext(ctx, "git", append(options, args...)...)
	cmd.Env = append(s.Environ(), "GIT_ALLOW_PROTOCOL=none") // Git may try to fetch a missing object.
	out, err := cmd.Output()
	return strings.TrimSuffix(string(out), "\n"), err // A file's name can start with a space.
}

// cloneOf returns the top of the Git repository that a task file is in, or "".
func cloneOf(taskFile string) string {
	dir := project.Repository(filepath.Dir(taskFile))
	if _, err := os.Lstat(filepath.Join(dir, ".git")); err != nil || !cli.IsFile(taskFile) {
		return ""
	}
	return dir
}

// remoteOf returns the URL that dir was cloned from, or "". It may contain a token.
func remoteOf(ctx context.Context, s *cli.Session, dir string) string {
	url, _ := runGit(ctx, s, dir, "config", "--get", "remote.origin.url")
	return url
}

// currentRepository returns the value for api.Submission.Repository. A clone of a local clone, as some CI systems
// make, is from the same repository as that one.
func currentRepository(ctx context.Context, s *cli.Session, taskFile string) string {
	dir := cloneOf(taskFile)
	if dir == "" {
		return ""
	}
	url := remoteOf(ctx, s, dir)
	if local := strings.TrimPrefix(url, "file://"); filepath.IsAbs(local) {
		url = cmp.Or(remoteOf(ctx, s, local), url)
	}
	return api.RepositoryName(url)
}

// currentCommit returns the commit that is checked out where the task file is, or nil if Git doesn't know one.
func currentCommit(ctx context.Context, s *cli.Session, taskFile string) *api.Commit {
	dir := cloneOf(taskFile)
	if dir == "" {
		return nil
	}
	out, _ := runGit(ctx, s, dir, "log", "-1", "--no-show-signature", "--format=%H %s")
	hash, subject, _ := strings.Cut(out, " ")
	subject = strings.ToValidUTF8(subject, "?")
	subject = strings.Join(strings.FieldsFunc(subject, unicode.IsControl), " ")
	c := &api.Commit{Hash: hash, Subject: brief.Text(subject, api.MaxCommitSubject)}
	if c.Check() != nil {
		return nil
	}
	c.Dirty = !isCommitted(ctx, s, dir)
	return c
}

// isCommitted reports whether a repository is known to have no changes. Untracked files count, because a build copies
// them. It turns off Git's filters, because they run programs. It doesn't look for changes inside submodules, because
// those have their own filters.
func isCommitted(ctx context.Context, s *cli.Session, dir string) bool {
	keys, err := runGit(ctx, s, dir, "config", "--list", "--name-only", "-z")
	if err != nil {
		return false
	}
	var args []string
	for key := range strings.SplitSeq(keys, "\x00") {
		if !strings.HasPrefix(key, "filter.") {
			continue
		}
		if strings.Contains(key, "=") { // -c can't express this key.
			return false
		}
		args = append(args, "-c", key+"=")
	}
	changes, err := runGit(ctx, s, dir, append(args, "status", "--porcelain", "--ignore-submodules=dirty")...)
	return changes == "" && err == nil
}
