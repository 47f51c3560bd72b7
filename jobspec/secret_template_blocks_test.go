package jobspec

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"cube/api"
)

// parseWithSecrets parses a task that can use the sensitive variable var.v and the secret local.s.
func parseWithSecrets(body, value string) (*File, error) {
	src := "variable \"v\" { sensitive = true }\nlocals { s = secret(\"db\") }\ntask \"t\" {\n" + body + "\n}"
	if !strings.Contains(body, "raw_exec") {
		src = strings.TrimSuffix(src, "}") + "image = \"x\"\n}"
	}
	return Parse([]byte(src), "f.hcl", map[string]string{"v": value})
}

func templateBlock(destination, data, more string) string {
	return fmt.Sprintf("template {\ndestination = %q\ndata = %s\n%s\n}\n", destination, data, more)
}

func TestAttackSecretsInTaskFiles(t *testing.T) {
	for _, c := range []struct{ body, want string }{
		{`secret "db" { file = "/etc/passwd" }`, `f.hcl:4:22: invalid path "/etc/passwd"`},
		{`secret "db" { mode = "4755" }`, `f.hcl:4:22: invalid mode "4755"`},
		{`secret "db" { mode = "rw" }`, `invalid mode`},
		{`secret "db" { mode = 0400 }`, `put it in quotes`},
		{`secret "db" { owner = "a:" }`, `invalid owner`},
		{`secret "db" { owner = "-1" }`, `invalid owner`},
		{"driver = \"raw_exec\"\ncommand = \"x\"\nsecret \"a\" { mode = \"0440\" }", `other users of the node`},
		{"driver = \"raw_exec\"\ncommand = \"x\"\nsecret \"a\" { owner = \"0\" }", `does not support owner`},
		{"volume \"v\" { destination = \"/x/v\" }\n" + templateBlock("/x", `""`, ""), `conflicts with volume "v"`},
		{"driver = \"exec\"\ncommand = \"x\"\n" +
			"volume \"v\" {\ndestination = \"/v\"\nread_only = true\n}\n" +
			templateBlock("/v/x", `""`, ""), `read-only`},
		{`secret "db" { file = "/secrets/../x" }`, `f.hcl:4:22: invalid path "/secrets/../x"`},
		{`secret "db" { file = "/secrets/" }`, `invalid path`},
		{`secret "db" { file = "/secrets/a\u0000" }`, `control characters`},
		{`secret "../x" {}`, `invalid secret name`},
		{`secret "shop:db" {}`, `its own namespace`},
		{`secret "db" { change_signal = "HUP" }`, `requires change_mode = "signal"`},
		{`secret "db" { change_mode = "reload" }`, `invalid change_mode`},
		{"secret \"a\" {}\nsecret \"b\" { file = \"/secrets/a/b\" }", `conflicts with the file /secrets/a`},
		{"secret \"a\" {}\nvolume \"v\" { destination = \"/secrets/v\" }", `conflicts with volume "v"`},
		{"ephemeral_disk {}\n" + templateBlock("/alloc", `""`, ""), `conflicts with the ephemeral disk`},
		{templateBlock("/etc/passwd", `""`, ""), `/etc/passwd is reserved`},
		{templateBlock("/proc/self/x", `""`, ""), `/proc is reserved`},
		{templateBlock("local/x", `""`, ""), `absolute path`},
		{templateBlock("/x", `"${CUBE_TYPO}"`, ""), `unknown variable ${CUBE_TYPO}`},
		{templateBlock("/x", `var.v`, ""), `the sensitive value refers to an unknown`},
		{templateBlock("/x", `"`+strings.Repeat("${local.s}", 257)+`"`, ""), `at most 256 references`},
		{"driver = \"raw_exec\"\ncommand = \"x\"\n" + templateBlock("/etc/x", `""`, ""), `only supports files in`},
		{`template {}`, `requires the "data" and "destination" attributes`},
		{`env = { A = var.v }`, `the sensitive value refers to an unknown`},
		{`env = { A = secret("shop:db") }`, `its own namespace`},
		{`env = { A = "$${secret(\"shop:db\")}" }`, `its own namespace`},
		{`env = { A = secret(var.v) }`, `cannot be sensitive`},
		{`env = { A = upper(secret("db")) }`, `cannot be compared or transformed`},
		{`env = { A = jsonencode(jsonencode(local.s)) }`, `more than once`},
		{`args = [secret("db")]`, `only allowed in env and templates`},
		{`args = [local.s]`, `only allowed in env and templates`},
		{`config { hostname = local.s }`, `only allowed in env and templates`},
		{"sidecar \"s\" {\nimage = \"x\"\ncommand = local.s\n}", `only allowed in env and templates`},
	} {
		_, err := parseWithSecrets(c.body, "${CUBE_hunter2}")
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%.200s\ngot %v\nwant %s", c.body, err, c.want)
		}
	}
}

func TestSecretsAreCollected(t *testing.T) {
	f, err := parseWithSecrets("env = { A = \"${var.v}:${local.s}\" }\nsecret \"tls.key\" {}\n"+
		"prestart \"p\" {\nimage = \"x\"\n"+templateBlock("/x", `jsonencode({ k = secret("k") })`, "")+"}", "x")
	if err != nil {
		t.Fatal(err)
	}
	want := api.SecretVersions{"db": 0, "tls.key": 0, "k": 0}
	if got := f.Jobs[0].SecretVersions(); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestTemplateChangeModes(t *testing.T) {
	for mode, inPlace := range map[string]bool{"restart": false, "signal": true, "noop": true} {
		block := templateBlock("/x", "var.v", fmt.Sprintf("change_mode = %q", mode))
		for _, body := range []string{block, "sidecar \"s\" {\nimage = \"x\"\n" + block + "}"} {
			var jobs []*api.Job
			for _, value := range []string{"hunter2", "hunter3"} {
				f, err := parseWithSecrets(body, value)
				if err != nil {
					t.Fatal(err)
				}
				jobs = append(jobs, f.Jobs[0])
			}
			if got := api.SameInstance(jobs[0].Tasks[0], jobs[1].Tasks[0]); got != inPlace {
				t.Errorf("%s\nupdated in place: %v", body, got)
			}
			diff := api.DiffJobs(jobs[0], jobs[1])
			shown, _ := json.Marshal([]any{diff, api.DiffJobs(nil, jobs[0]), jobs[0].Redacted()})
			if diff.Kind != api.DiffEdited || strings.Contains(string(shown), "hunter") {
				t.Errorf("the change must be shown without its value: %s", shown)
			}
		}
	}
}
