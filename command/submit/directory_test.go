package submit

import (
	"errors"
	"os"
	"strings"
	"testing"

	"cube/api"
	"cube/command/cli"
	"cube/command/project"
)

func TestSettingsBesideATaskFile(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(
		os.WriteFile("cluster.hcl", []byte("backup { to = \"/backups\" }\nnotify \"ops\" {}\n"), 0o600),
		os.WriteFile("shop.hcl", []byte(`tsak "misspelled" {}`), 0o600)); err != nil {
		t.Fatal(err)
	}
	var warnings strings.Builder
	s := &cli.Session{Meta: &cli.Meta{Getenv: func(string) string { return "" }, Stderr: &warnings}}
	if source, err := FindSource(s, nil); source.Path != "shop.hcl" {
		t.Errorf("the default file is %q: %v", source.Path, err)
	}
	_, _, err := (&Files{}).ReadTaskFile(nil, NamedSource("cluster.hcl"))
	if err == nil || !strings.Contains(err.Error(), "cube settings apply cluster.hcl") {
		t.Errorf("running the settings: %v", err)
	}

	job := &api.Job{Source: &api.Source{FileName: "shop.hcl"}}
	warnAboutCopiedSecrets(s, project.New(".", nil), job, api.Build{Context: "."}, &project.Build{Context: "."}, nil)
	if !strings.Contains(warnings.String(), "the build can copy cluster.hcl") {
		t.Errorf("the warnings are %q", &warnings)
	}
}
