package main

import (
	"archive/zip"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/internal/test/tier"
)

// The tests that build and install real packages take minutes. They have the build tag "long", and
// 'make test-long' runs them.

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestBadInput(t *testing.T) {
	existing := t.TempDir()
	missing := filepath.Join(existing, "release")
	for _, c := range []struct{ version, platforms, out, want string }{
		{"v1.2.0", "linux/amd64", missing, `invalid version "v1.2.0"`},
		{"1.2.0 -X main.x=y", "linux/amd64", missing, "invalid version"},
		{"1.2.0", "linux/amd64 plan9/386", missing, `unsupported platform "plan9/386"`},
		{"1.2.0", " ", missing, "no platforms"},
		{"1.2.0-rc1", "linux/amd64", existing, "already exists"},
	} {
		err := run(t.Context(), c.version, c.platforms, c.out)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
	if left, _ := os.ReadDir(existing); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

func TestUncommittedChanges(t *testing.T) {
	t.Chdir(t.TempDir())
	_, err := execute(t.Context(), "", []string{"GIT_COMMITTER_DATE=2026-03-01T12:00:00+02:00"}, "sh", "-c",
		"git init && git -c user.name=a -c user.email=a@example.com commit --no-gpg-sign --allow-empty -m a")
	check(t, err)
	_, date, err := currentCommit(t.Context())
	if got := date.Format(time.RFC3339); err != nil || got != "2026-03-01T10:00:00Z" {
		t.Errorf("got %s, %v", got, err)
	}
	check(t, os.WriteFile("new.go", nil, 0o644))
	if _, _, err := currentCommit(t.Context()); err == nil || !strings.Contains(err.Error(), "uncommitted changes") {
		t.Errorf("got %v", err)
	}
}

func TestBuildsThatDiffer(t *testing.T) {
	first := checksums{"same": {1}, "changed": {2}, "lost": {3}}
	check(t, first.compare(first))
	err := first.compare(checksums{"same": {1}, "changed": {4}, "added": {5}})
	if err == nil || !strings.HasSuffix(err.Error(), ": added, changed, lost") {
		t.Errorf("got %v", err)
	}
}

func TestWindowsArchive(t *testing.T) {
	b := build{release: release{version: "1.2.0", date: time.Unix(1e9, 0).UTC()}, out: t.TempDir()}
	check(t, b.writeArchive(platform{"windows", "amd64"}, []byte("program"), []byte("notices")))
	archive, err := zip.OpenReader(filepath.Join(b.out, "cube_1.2.0_windows_amd64.zip"))
	check(t, err)
	defer archive.Close()
	_, err = archive.Open(noticesFile)
	check(t, err)
	file, err := archive.Open("cube.exe")
	check(t, err)
	content, err := io.ReadAll(file)
	if modified := archive.File[0].Modified; err != nil || string(content) != "program" || !modified.Equal(b.date) {
		t.Errorf("got %q from %s, %v", content, modified, err)
	}
}

// TestPartsList lists the parts of the test binary, along with those of the real web UI.
func TestPartsList(t *testing.T) {
	self, err := os.Executable()
	check(t, err)
	program, err := os.ReadFile(self)
	check(t, err)
	b := build{release: release{version: "1.2.0"}, source: "../../..", out: t.TempDir()}
	check(t, b.writePartsList(platform{"linux", "amd64"}, program))
	text, err := os.ReadFile(filepath.Join(b.out, "cube_1.2.0_linux_amd64.cdx.json"))
	check(t, err)
	var list struct{ Components []component }
	check(t, json.Unmarshal(text, &list))
	for prefix, want := range map[string]bool{
		"pkg:golang/stdlib@1.":            true,
		"pkg:golang/golang.org/x/crypto/": true,
		"pkg:npm/svelte@":                 true,
		"pkg:npm/%40xterm/xterm@":         true,
		"pkg:npm/style-mod@":              true, // only a dependency of CodeMirror
		"pkg:npm/vite@":                   false,
	} {
		has := func(c component) bool { return strings.HasPrefix(c.URL, prefix) }
		if got := slices.ContainsFunc(list.Components, has); got != want {
			t.Errorf("%s is listed: %v, want %v", prefix, got, want)
		}
	}
}

func TestNotices(t *testing.T) {
	tier.Slow(t)
	source, err := filepath.Abs("../../..")
	check(t, err)
	text, err := build{source: source}.notices(t.Context(), platform{"linux", "amd64"})
	check(t, err)
	for part, want := range map[string]bool{
		"= Go/LICENSE\n":               true,
		"= github.com/hashicorp/raft@": true,
		"Mozilla Public License":       true,
		"/NOTICE\n":                    true,
		"## svelte":                    true,
		"pgregory.net/rapid":           false, // only tests import it
	} {
		if got := strings.Contains(string(text), part); got != want {
			t.Errorf("the notices contain %q: %v, want %v", part, got, want)
		}
	}
	empty := t.TempDir()
	if _, err := findNotices(empty, empty); err == nil {
		t.Error("a module without a license was accepted")
	}
}
