package jobspec

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"cube/api"
)

func parseWithPassword(body, password string) (*File, error) {
	source := "variable \"pw\" { sensitive = true }\ntask \"a\" {\n" + body + "\n}"
	return Parse([]byte(source), "a.hcl", map[string]string{"pw": password})
}

func TestSensitiveValuesOutsideEnv(t *testing.T) {
	const password = `hunter2 $x ${CUBE_NOPE} ${secret("a b")} '"`
	const body = `
  build { args = { TOKEN = var.pw } }
  command = var.pw
  args    = ["-p", "x=${var.pw}"]
  check "up" {
    type    = "exec"
    command = ["ping", var.pw]
  }
  config {
    entrypoint = ["e", var.pw]
    labels { key = var.pw }
  }
  sidecar "s" { args = [var.pw] }
  release { args = [var.pw] }`
	file, err := parseWithPassword(body, password)
	if err != nil {
		t.Fatal(err)
	}
	j := file.Jobs[0]
	task, values := j.Tasks[0], j.Tasks[0].SensitiveValues
	got := fmt.Sprintln(values.Text("command", task.Command), values.List("args", task.Args), values["args var.pw"],
		values.List(task.Checks[0].CommandField(), task.Checks[0].Command), values.Config(task.Config),
		task.Parts[0].SensitiveValues, task.Release.SensitiveValues, j.Builds()[0].SensitiveArgs, task.Env)
	const want = "P [-p x=P] P [ping P] map[entrypoint:[e P] labels:map[key:P]] map[args[0]:P] map[args[0]:P] map[args.TOKEN:P] map[]\n"
	got = strings.ReplaceAll(got, password, "P")
	if got != want {
		t.Errorf("got  %swant %s", got, want)
	}
	next, err := parseWithPassword(body, "hunter3")
	if err != nil {
		t.Fatal(err)
	}
	if api.SameInstance(task, next.Jobs[0].Tasks[0]) {
		t.Error("a changed value keeps the instance")
	}
	shown, _ := json.Marshal([]any{j.Redacted(), api.DiffJobs(nil, j), api.DiffJobs(j, next.Jobs[0])})
	if strings.Contains(string(shown), "hunter") {
		t.Errorf("the value is shown: %s", shown)
	}
}

func TestLimitsOfArguments(t *testing.T) {
	long := strings.Repeat("x", 64<<10)
	for _, c := range []struct{ body, password, want string }{
		{`args = [var.pw, "` + long + `"]`, long, "<nil>"},
		{`args = ["\u0000${var.pw}"]`, "hunter2", "NUL"},
		{`args = ["${var.pw}@${node.name}"]`, "hunter2", "both a sensitive and a runtime variable"},
		{`args = [var.pw, "${node.name}"]`, "hunter2", "<nil>"},
		{`config { labels = { (var.pw) = "x" } }`, "hunter2", "only strings"},
		{`config { entrypoint = var.pw }`, "hunter2", "must be a list"},
	} {
		_, err := parseWithPassword("image = \"x\"\n"+c.body, c.password)
		if got := fmt.Sprint(err); !strings.Contains(got, c.want) || strings.Contains(got, "hunter") {
			t.Errorf("%.50s: got %.300s, want %s", c.body, got, c.want)
		}
	}
}
