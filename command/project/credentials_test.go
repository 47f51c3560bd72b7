package project

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// inProject makes a directory with the files the working directory.
func inProject(t *testing.T, files map[string]string) {
	t.Chdir(t.TempDir())
	files["Dockerfile"] = ""
	for name, text := range files {
		err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o644))
		if err != nil {
			t.Fatal(err)
		}
	}
}

func wantBuildGets(t *testing.T, root *Root, want string) {
	t.Helper()
	build, err := root.CopyBuild(t.Context(), ".", "Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	defer build.Close()
	var names []string
	err = fs.WalkDir(os.DirFS(build.Context), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && name != ignoreFile && name != "Dockerfile" {
			names = append(names, name)
		}
		return err
	})
	if got := strings.Join(names, " "); got != want || err != nil {
		t.Errorf("the build gets %q (%v), want %q", got, err, want)
	}
}

func inUTF16(ascii string) string {
	return "\xff\xfe" + strings.Join(strings.Split(ascii, ""), "\x00") + "\x00"
}

func TestUploadsLeaveOutCredentials(t *testing.T) {
	key := "cube-recovery-" + strings.Repeat("0f", 32)
	inProject(t, map[string]string{"app.py": "", "notes/key.txt": "Our key: " + key, "ci/prod.hcl": "a = 1",
		"staging.vars": "a = 2", "README": "A key begins with cube-recovery-", "key.utf16": inUTF16(key)})
	open := func(allowed ...string) *Root {
		root := New(".", allowed)
		root.MarkCredentials([]string{"ci/prod.hcl"})
		return root
	}
	wantBuildGets(t, open(), "README app.py")
	wantBuildGets(t, open("..", "notes"), "README app.py")
	wantBuildGets(t, open("staging.vars"), "README app.py staging.vars")

	for source, want := range map[string]int{".": 0, "notes/key.txt": 1} {
		mount, encrypted, err := open().PackMount(t.Context(), source, nil)
		if err != nil || len(encrypted) != want {
			t.Fatalf("the mount of %s encrypts %d files (%v), want %d", source, len(encrypted), err, want)
		}
		mount.Close()
	}
}

func TestIgnoredEnvFilesStayOutInEveryDirectory(t *testing.T) {
	for ignore, want := range map[string]string{
		"":                                  ".env a/.env a/.env.example a/.env.local",
		".env":                              "a/.env.example a/.env.local",
		inUTF16(".env\r\n"):                 "a/.env.example a/.env.local",
		".env*\n!.env.example":              "a/.env.example",
		".env\n.env.*\n!a/.env.local":       "a/.env.local",
		"*\n!a":                             "",
		"**/.env\n**/.env.*\n!*/.env.local": "a/.env.local",
	} {
		inProject(t, map[string]string{ignoreFile: ignore, ".env": "", "a/.env": "", "a/.env.example": "",
			"a/.env.local": ""})
		wantBuildGets(t, New(".", nil), want)
	}
}
