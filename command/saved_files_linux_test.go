package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"cube/api/rest"
	"cube/command/cli"
)

// waysToSave returns what editors, Git and PowerShell make of a text.
func waysToSave(text string) map[string]string {
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	utf16 := func(order unicode.Endianness) string {
		saved, _ := unicode.UTF16(order, unicode.UseBOM).NewEncoder().String(crlf)
		return saved
	}
	return map[string]string{"mark": "\ufeff" + text, "CRLF": crlf, "mark and CRLF": "\ufeff" + crlf,
		"CR":       strings.ReplaceAll(text, "\n", "\r"),
		"UTF-16LE": utf16(unicode.LittleEndian), "UTF-16BE": utf16(unicode.BigEndian),
		"blank lines": "\n \n" + text + "\n\n", "no last newline": strings.TrimSuffix(text, "\n")}
}

// TestProjectsAsPeopleSaveThem runs clean files. The servers must then find no change in any other form of them.
func TestProjectsAsPeopleSaveThem(t *testing.T) {
	const env = "# für alle\nTAG=1\nKEY=\"é\nb\"\n"
	for _, c := range []struct {
		files map[string]string
		args  string
	}{
		{map[string]string{".env": env, "a.vars": "tag = \"é\"\n", "cube.hcl": `variable "tag" {}
variable "TAG" { env_file = ".env" }
task "web" {
  image    = "web"
  env_file = ".env"
  args     = [var.tag, var.TAG, <<-TEXT
    #!/bin/sh
    echo é
  TEXT
  ]
}
`}, "-var-file a.vars"},
		{map[string]string{"p.env": env, "b.env": env, "sub/.env": "INNER=\"a\\\"$$b\nc\"\n",
			"compose.yaml": "name: shop\ninclude: [sub/a.yml]\nservices:\n  a:\n    image: a:${TAG}\n    env_file: b.env\n",
			"sub/a.yml":    "services:\n  b:\n    command:\n    - |\n      é\n      ${INNER}\n    image: b\n",
		}, "-env-file p.env"},
	} {
		t.Chdir(t.TempDir())
		withCluster(t, 0, func(u user) {
			d := seedDir{u, "."}
			for name, text := range c.files {
				d.write(name, text)
			}
			u.types(0, strings.Fields("run -detach "+c.args)...)
			for way := range waysToSave("") {
				u.t.Log(way)
				for name, text := range c.files {
					d.write(name, waysToSave(text)[way])
				}
				u.types(cli.ExitUnchanged, strings.Fields("task plan "+c.args)...)
			}
		})
	}
}

func TestSettingsAndSecretsAsPeopleSaveThem(t *testing.T) {
	withCluster(t, 0, func(u user) {
		path := filepath.Join(u.t.TempDir(), "file")
		each := func(text string, check func()) {
			for way, saved := range waysToSave(text) {
				u.t.Log(way)
				if err := os.WriteFile(path, []byte(saved), 0o600); err != nil {
					u.t.Fatal(err)
				}
				check()
			}
		}
		u.setsSecret("KEY", "é\nb")
		each("KEY='é\nb'\n", func() {
			u.types(0, "secret", "set", "-from-env-file", path)
			u.shows("already has this value")
		})
		each("scheduling {\n  node_grace = \"42s\"\n}\n", func() {
			u.types(0, "settings", "apply", path)
			u.types(0, "settings", "show")
			u.shows(`"42s"`)
		})
		u.types(0, "token", "create", "-role", "viewer", "ci")
		token := strings.TrimSpace(u.stdout.String())
		each(token+"\n", func() {
			getenv := func(name string) string { return map[string]string{"CUBE_TOKEN_FILE": path}[name] }
			if got, err := rest.CredentialFromEnvironment(getenv, cli.OpenFile); err != nil || got.Secret != token {
				u.t.Errorf("got another token, or %v", err)
			}
		})
		u.types(0, "operator", "recovery-key")
		key := u.stdout.String()
		each(key, func() {
			got, err := (&cli.RecoveryKeyFlag{File: path}).Read(u.session())
			if err != nil || got.RecoveryKey() != strings.TrimSpace(key) {
				u.t.Errorf("got another key, or %v", err)
			}
		})
	})
}

func TestTextThatIsNotUTF8IsNotSent(t *testing.T) {
	withCluster(t, 0, func(u user) {
		d := seedDir{u, u.t.TempDir()}
		d.write("latin", "# caf\xe9\nKEY=caf\xe9\n")
		for use, want := range map[string]string{`env_file = "latin"`: "line 2: it is not UTF-8 text",
			`args = [file("latin")]`: "it is not UTF-8 text"} {
			d.write("cube.hcl", "task \"web\" {\nimage = \"web\"\n"+use+"\n}")
			u.types(1, "run", "-detach", filepath.Join(d.dir, "cube.hcl"))
			u.complains(want)
		}
	})
}

func TestEnvFileFlagReplacesDotEnv(t *testing.T) {
	t.Chdir(t.TempDir())
	withCluster(t, 0, func(u user) {
		d := seedDir{u, "."}
		d.write("shop/compose.yaml", "services: {web: {image: 'shop:${TAG}${DEV:-}${MORE}'}}")
		d.write("shop/.env", "TAG=dev\nDEV=-debug")
		d.write("a.env", "TAG=a\nMORE=-1")
		d.write("b.env", "TAG=stable")
		u.types(0, "task", "validate", "-json", "--env-file", "a.env", "--env-file", "b.env", "shop")
		u.shows(`"shop:stable-1"`)
		u.types(1, "task", "validate", "--env-file", "none.env", "shop")
		u.complains(`"none.env": no such file`)
		d.write("cube.hcl", `task "web" { image = "web" }`)
		u.types(1, "task", "validate", "--env-file", "a.env")
		u.complains("-env-file is for Compose projects")
	})
}
