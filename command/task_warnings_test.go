package command

import (
	"strings"
	"testing"

	"cube/jobspec"
)

func TestTaskWarnings(t *testing.T) {
	const route = "route \"a.test\" { canary = \"5%\" }\n"
	for _, c := range [][2]string{
		{route, "no effect"},
		{route + "update { canary = 1 }", ""},
		{`config { labels = { "traefik.enable" = "true" } }`, "ignores traefik.*"},
		{`config { labels = { team = "shop" } }`, ""},
		{"count = 3\nprestart \"db\" { args = [\"rails\", \"db:migrate\"] }", "use a release block"},
		{"count = 3\nprestart \"warm-cache\" {}", ""},
		{`port "sql" { static = 5432 }`, "add public = true"},
		{"port \"sql\" {\nstatic = 5432\npublic = false\n}", ""},
		{`prestart "migrate" {}`, ""},
	} {
		source := "task \"web\" {\nimage = \"x\"\nport \"http\" {}\n" + c[0] + "\n}"
		file, err := jobspec.Parse([]byte(source), "f.hcl", nil)
		if err != nil {
			t.Fatal(err)
		}
		got := strings.Join(taskWarnings(file.Jobs[0].Tasks[0]), "\n")
		if !strings.Contains(got, c[1]) || c[1] == "" && got != "" {
			t.Errorf("%s: got %q, want %q", c[0], got, c[1])
		}
	}
}
