package command

import (
	"os"
	"path/filepath"
	"testing"

	"cube/command/submit"
)

func TestBuildOnlyGetsWhatTheUserHandsOver(t *testing.T) {
	outside := t.TempDir()
	for block, want := range map[string]string{
		`secret "AWS_KEY" {}`: "no value: set CUBE_VAR_AWS_KEY",
		`secret "key" { file = "` + filepath.ToSlash(outside) + `" }`: "outside the project",
		`ssh = true`: `add -allow-read "$SSH_AUTH_SOCK"`,
	} {
		file := filepath.Join(t.TempDir(), submit.DefaultFile)
		if err := os.WriteFile(file, []byte("task \"web\" {\nbuild {\n"+block+"\n}\n}"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(filepath.Dir(file), "Dockerfile"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		for _, socket := range []string{outside, filepath.Dir(file)} {
			p := newTerminal(t, nil)
			p.env = map[string]string{"AWS_KEY": "hush", "SSH_AUTH_SOCK": socket}
			p.cube(1, "run", file)
			p.complains(want)
		}
	}
}

func TestBuildsThatUseEachOtherAreRefused(t *testing.T) {
	withCluster(t, 0, func(u user) {
		d := seedDir{u, u.t.TempDir()}
		d.write("compose.yaml", "{name: shop, services: {a: {build: a}, b: {build: b}}}")
		d.write("a/Dockerfile", "FROM shop-b")
		d.write("b/Dockerfile", "FROM shop-a")
		u.types(1, "run", d.dir)
		u.complains("cannot build a, b", "each other's images")
	})
}
