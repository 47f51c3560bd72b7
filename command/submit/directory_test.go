package submit

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cube/command/cli"
	"cube/command/project"
)

func TestSettingsBesideATaskFile(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(
		os.WriteFile("cluster.hcl", []byte("backup { to = \"/backups\" }\nnotify \"ops\" {}\n"), 0o600),
		os.Mkdir("deploy", 0o700),
		os.WriteFile("deploy/staging.hcl", []byte("backup { to = \"/backups\" }\n"), 0o600),
		os.WriteFile("shop.hcl", []byte(`tsak "misspelled" {}`), 0o600)); err != nil {
		t.Fatal(err)
	}
	s := &cli.Session{Meta: &cli.Meta{Getenv: func(string) string { return "" }}}
	if source, err := FindSource(s, nil); source.Path != "shop.hcl" {
		t.Errorf("the default file is %q: %v", source.Path, err)
	}
	_, _, err := (&Files{}).ReadTaskFile(nil, NamedSource("cluster.hcl"))
	if err == nil || !strings.Contains(err.Error(), "cube settings apply cluster.hcl") {
		t.Errorf("running the settings: %v", err)
	}

	if err := os.WriteFile("Dockerfile", []byte("FROM scratch\nCOPY . .\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	copied, err := project.New(".", nil).CopyBuild(t.Context(), ".", "Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	defer copied.Close()
	if _, err := copied.RemoveFunc(isSettingsFile); err != nil {
		t.Fatal(err)
	}
	inBuild := func(name string) bool { return cli.IsFile(filepath.Join(copied.Context, name)) }
	if inBuild("cluster.hcl") || inBuild("deploy/staging.hcl") || !inBuild("shop.hcl") || !cli.IsFile("cluster.hcl") {
		t.Error("want the settings out of the build, and nothing else changed")
	}
}
