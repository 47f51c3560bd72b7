package jobspec

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"cube/api"
)

// parseWithFiles does what the command and then a server do.
func parseWithFiles(source string, vars, files map[string]string) (*File, error) {
	sub := api.Submission{Source: source, FileName: "f.hcl", Variables: vars}
	var err error
	sub.Files, err = ReadFiles(sub, func(path string) (string, error) {
		if text, ok := files[path]; ok {
			return text, nil
		}
		return "", fs.ErrNotExist
	})
	if err != nil {
		return nil, err
	}
	return ParseSubmission(sub)
}

func TestFiles(t *testing.T) {
	config := strings.Repeat("proxy_set_header Host $host;\n", 1000) // larger than the result of other functions
	f, err := parseWithFiles(`
		variable "TOKEN" { env_file = ".env" }
		variable "GIVEN" { env_file = "not-needed.env" }
		variable "TAG" {
			env_file  = ".env"
			sensitive = false
			default   = "1"
		}
		task "web" {
			image    = "web:${var.TAG}"
			env_file = ["./a.env", "b.env"]
			env {
				PLAIN = "shown"
				AUTH  = "Bearer ${var.TOKEN}"
			}
			template {
				destination = "/etc/web.conf"
				data        = true ? file("conf/web.conf") : file("not-needed.conf")
			}
			template {
				destination = "/etc/web.key"
				data        = file("web.key")
			}
			template {
				destination = "/srv/.env"
				data        = file(".env")
			}
			sidecar "log" {
				image    = "log"
				env_file = "a.env"
			}
		}`, map[string]string{"GIVEN": "hush5"}, map[string]string{
		".env": "TAG=7\nTOKEN=hush1\nUNUSED=hush2", "a.env": "A=hush3\nB=hush4\nPLAIN=hush6", "b.env": "B=$A-$GIVEN",
		"conf/web.conf": config, "web.key": "-----BEGIN PRIVATE KEY-----\nhush7",
	})
	if err != nil {
		t.Fatal(err)
	}
	task := f.Jobs[0].Tasks[0]
	want := map[string]string{"A": "hush3", "B": "hush3-hush5", "PLAIN": "shown", "AUTH": "Bearer hush1"}
	if diff := cmp.Diff(want, task.Env); diff != "" {
		t.Error(diff)
	}
	if task.Image != "web:7" || task.Templates[0].Data != config || task.Templates[0].Sensitive ||
		task.Parts[0].Env["B"] != "hush4" {
		t.Errorf("got %+v", task)
	}
	shown, _ := json.Marshal(f.Jobs[0].Redacted())
	if text := string(shown); strings.Contains(text, "hush") || !strings.Contains(text, `"PLAIN":"shown"`) {
		t.Errorf("the job is shown as %s", text)
	}
}

func TestFileErrors(t *testing.T) {
	files := map[string]string{
		"ok.env": "A=hush", "quote.env": "A=1\n\nB='hush", "dollar.env": "A=x$hush", "name.env": "hush hush",
		"binary": "\xff", "laughs.env": "A=hush\n" + strings.Repeat("A=$A$A\n", 60),
	}
	var many strings.Builder
	for i := range 50_000 {
		fmt.Fprintf(&many, "A%d=\n", i)
	}
	files["many.env"] = many.String()
	for _, c := range []struct{ top, task, want string }{
		{"", "release {\nenv_file = \"missing\"\n}", `f.hcl:5:12: cannot read "missing": file does not exist`},
		{"", `env_file = "quote.env"`, `"quote.env", line 3: the closing quote is missing`},
		{"", `env_file = "dollar.env"`, `line 1: "$" refers to a variable that is not set; to keep a "$", put`},
		{"", `env_file = "name.env"`, `line 1: must be in the form NAME=value`},
		{"", `env_file = "laughs.env"`, `too large`},
		{"", `env_file = "many.env"`, `environment variables`},
		{"", `env_file = [["ok.env"]]`, `env_file must be a path or a list of paths`},
		{"", `user = file("binary")`, `it is not UTF-8 text`},
		{"", `user = file("${node.name}")`, `node.name is only known when an instance starts`},
		{`variable "A" { env_file = "ok.env" }`, `user = var.A`, `only allowed in env, templates`},
		{`variable "A" { env_file = "ok.env" }`, `env = { B = file(var.A) }`, `path of a file cannot be sensitive`},
		{`variable "B" { env_file = "ok.env" }`, ``, `variable "B" has no value; set it in "ok.env"`},
		{"variable \"A\" {\nenv_file = \"ok.env\"\ndefault = 1\n}", ``, `add sensitive = false`},
	} {
		_, err := parseWithFiles(c.top+"\ntask \"web\" {\nimage = \"x\"\n"+c.task+"\n}", nil, files)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s %s: got %v, want %s", c.top, c.task, err, c.want)
		}
	}
}
