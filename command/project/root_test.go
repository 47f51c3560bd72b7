package project

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// inHome enters a new home directory. Each entry is "NAME", "NAME=TEXT" or "LINK>TARGET".
func inHome(t *testing.T, entries ...string) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Chdir(home)
	for _, entry := range entries {
		name, text, _ := strings.Cut(entry, "=")
		name, target, isLink := strings.Cut(name, ">")
		err := os.MkdirAll(filepath.Dir(name), 0o755)
		if isLink {
			err = errors.Join(err, os.Symlink(target, name))
		} else {
			err = errors.Join(err, os.WriteFile(name, []byte(text), 0o644))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestLinksOfAProjectDontRedirectAllowedPaths(t *testing.T) {
	inHome(t, ".ssh/key", "dotfiles/aws/key", ".aws>dotfiles/aws", "keys>.ssh", "shortcut>app/dist", "checkout>app",
		"app/.git/config", "app/deploy/web.hcl", "app/dist>../.ssh", "app/up>..", "app/meta>.git",
		"app/other>../dotfiles", "unpacked/dist>../.ssh", "unpacked/.git-like>../.ssh")
	for _, c := range []struct {
		dir, allowed, path string
		refused            bool
	}{
		{"app", "app/dist", "app/dist/key", true},
		{"app", "app/dist/", "app/dist/key", true},
		{"app", "app/dist/key", "app/dist/key", true},
		{"app", "app/up/.ssh", ".ssh/key", true},
		{"app", "app/other/../.ssh", ".ssh/key", true},
		{"app", "app/meta", "app/meta/config", true},
		{"app", "checkout/dist", "app/dist/key", true},
		{"app", "shortcut", "app/dist/key", true},
		{"app/deploy", "app/dist", "app/dist/key", true},
		{"unpacked", "unpacked/dist", "unpacked/dist/key", true},
		{"unpacked", "unpacked/.git-like", ".ssh/key", true},
		{"app", ".ssh", "app/dist/key", false},
		{"app", "keys", "app/dist/key", false},
		{"app", "checkout/.git", "app/.git/config", false},
		{".", ".aws", ".aws/key", false},
	} {
		_, err := New(c.dir, []string{c.allowed}).Resolve(c.path)
		if _, refused := errors.AsType[*Refusal](err); refused != c.refused || (!refused && err != nil) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestOpen(t *testing.T) {
	inHome(t, ".ssh/key", "keys>.ssh", "self>.", "dotfiles/aws/key", ".aws>dotfiles/aws", ".cache/app/.env",
		"app/.env", "app/.gitignore", "app/.git/config", "app/lib/.GIT/config", "app/conf>.git/config")
	for _, c := range []struct {
		dir, allowed, path string
		refused            bool
	}{
		{".", "", ".ssh/key", true},
		{".", "", "keys/key", true},
		{".", "", ".aws/key", true},
		{"self", "", "self/self/.ssh/key", true},
		{"..", "", ".ssh/key", true},
		{".", "", "app/.env", false},
		{"app", "", "app/.gitignore", false},
		{"app", "", "app/conf", true},
		{"app", "", "app/lib/.GIT/config", true},
		{"app", "app/.git", "app/conf", false},
		{"app", ".", ".ssh/key", true},
		{"app", ".ssh", "keys/key", false},
		{"app", ".aws", ".aws/key", false},
		{"missing", "", "app/.env", true},
		{".cache/app", "", ".cache/app/.env", false},
	} {
		f, err := New(c.dir, strings.Fields(c.allowed)).Open(c.path)
		if _, refused := errors.AsType[*Refusal](err); refused != c.refused || (!refused && err != nil) {
			t.Errorf("%+v: %v", c, err)
		}
		f.Close()
	}
}

func TestAppendStaysInProject(t *testing.T) {
	inHome(t, "app/.git/config", "app/git>.git/config", "app/dangling>../new", "app/up>..")
	for _, path := range []string{"app/git", "app/dangling", "app/up/new", "app/.git/new"} {
		if New("app", nil).Append(path, "text") == nil {
			t.Errorf("wrote to %s", path)
		}
	}
}

func TestArtifactLeavesOutPrivateFiles(t *testing.T) {
	inHome(t, ".ssh/key", "app/.git/config", "app/.env", "app/.well-known/a")
	var names []string
	archive, err := New(".", nil).PackArtifact(t.Context(), ".", func(name string) { names = append(names, name) })
	if err != nil {
		t.Fatal(err)
	}
	archive.Close()
	if got := strings.Join(names, " "); got != ".ssh app/.env app/.git" {
		t.Errorf("left out %q", got)
	}
}

func TestCopyBuild(t *testing.T) {
	for _, c := range []struct{ ignore, allowed, want string }{
		{".dockerignore=", "", "Dockerfile keys lib/a lib/b"},
		{".dockerignore=", "lib/.git", "Dockerfile keys lib/.git/config lib/a lib/b"},
		{".dockerignore=*\n!lib/a\n!.ssh/key\n!lib/.git", "", "lib/a"},
		{".dockerignore=*\n!*/b", "", "lib/b"},
		{"Dockerfile.dockerignore=lib", "", "Dockerfile keys"},
	} {
		inHome(t, c.ignore, "Dockerfile", ".ssh/key", "keys>.ssh", "lib/a", "lib/b", "lib/.git/config")
		t.Setenv("TMPDIR", os.Getenv("HOME")) // The copy must not copy itself.
		b, err := New(".", strings.Fields(c.allowed)).CopyBuild(t.Context(), ".", "Dockerfile")
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		err = fs.WalkDir(os.DirFS(b.Context), ".", func(name string, entry fs.DirEntry, err error) error {
			if err == nil && !entry.IsDir() && !strings.HasSuffix(name, ignoreFile) {
				names = append(names, name)
			}
			return err
		})
		b.Close()
		if got := strings.Join(names, " "); got != c.want || err != nil {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}

	inHome(t, "Dockerfile", ".netrc", ".dockerignore>.netrc")
	_, err := New(".", nil).CopyBuild(t.Context(), ".", "Dockerfile")
	if _, refused := errors.AsType[*Refusal](err); !refused {
		t.Errorf("with a linked ignore file: %v", err)
	}
}

func TestCheckNamed(t *testing.T) {
	inHome(t, ".ssh/key", "notes", "app/page>../.ssh/key", "app/conf>../.ssh", "app/notes>../notes")
	t.Chdir("app")
	for path, refused := range map[string]bool{"page": true, "conf/key": true, "../app/conf": true, "notes": false,
		"../.ssh/key": false, "missing": false} {
		if err := CheckNamed(path); (err != nil) != refused {
			t.Errorf("%s: %v", path, err)
		}
	}
}
