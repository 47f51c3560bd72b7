package wording_test

import (
	"strings"
	"testing"

	"cube/api"
	"cube/api/wording"
	"cube/jobspec"
)

func warningsAbout(t *api.Task) (text string) {
	for _, w := range wording.FileWarnings([]*api.Job{{Tasks: []*api.Task{t}}}) {
		text += w.Line() + "\n"
	}
	return text
}

func TestTaskWarnings(t *testing.T) {
	const route = "route \"a.test\" { canary = \"5%\" }\n"
	for _, c := range [][2]string{
		{route, "no effect"},
		{route + "update { canary = 1 }", ""},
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
		got := warningsAbout(file.Jobs[0].Tasks[0])
		if !strings.Contains(got, c[1]) || (c[1] == "" && got != "") {
			t.Errorf("%s: got %q, want %q", c[0], got, c[1])
		}
	}
}

func TestGuestWarnings(t *testing.T) {
	ports := []api.Port{{}}
	file := func(to string) []api.Template { return []api.Template{{Destination: to}} }
	for i, c := range []struct {
		task api.Task
		want string
	}{
		{api.Task{Driver: "exec", Ports: ports, Templates: file("/etc/a")}, ""},
		{api.Task{Driver: "qemu", Ports: ports}, "Add an http check"},
		{api.Task{Driver: "qemu", Ports: ports, Checks: []api.Check{{Type: api.CheckTCP}}}, "Add an http check"},
		{api.Task{Driver: "qemu", Ports: ports, Checks: []api.Check{{Type: api.CheckHTTP}}}, ""},
		{api.Task{Driver: "qemu", Templates: file("/cloud-init/user-data")}, ""},
		{api.Task{Driver: "qemu", Templates: file("/secrets/a")}, ""},
		{api.Task{Driver: "qemu", Templates: file("/secrets.conf")}, `can't see the template "/secrets.conf"`},
		{api.Task{Driver: "qemu", Config: map[string]any{}}, "loses all changes"},
	} {
		if c.task.Config == nil {
			c.task.Config = map[string]any{"volume": "disk"}
		}
		got := warningsAbout(&c.task)
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("case %d: got %q, want %q", i, got, c.want)
		}
	}
}

func TestAnExactHostThatHidesARestrictionGetsAWarning(t *testing.T) {
	for open, warns := range map[string]bool{
		"a.shop.test":                   true,
		"a.shop.test a.shop.test/admin": false, // opened on purpose
		"a.shop.test/blog":              false,
		"*.shop.test shop.test":         false,
	} {
		task := &api.Task{Routes: []api.Route{{Host: "*.shop.test", Path: "/admin", From: []string{"10.0.0.0/8"}}}}
		for pattern := range strings.FieldsSeq(open) {
			task.Routes = append(task.Routes, api.NewRoute(pattern))
		}
		got := warningsAbout(task)
		if (warns && !strings.Contains(got, "a.shop.test/admin lacks")) || (!warns && got != "") {
			t.Errorf("with the open routes %s, the warnings are %q", open, got)
		}
	}
}

func TestWarningAboutNamesOnTheNodesNetwork(t *testing.T) {
	for c, want := range map[[3]string]int{
		{"staging:web", "raw_exec", "db.cube.internal"}:            1,
		{"staging:web", "raw_exec", "db.staging.ns.cube.internal"}: 0,
		{"staging:web", "docker", "db.cube.internal"}:              0,
		{"web", "raw_exec", "db.cube.internal"}:                    0,
	} {
		j := &api.Job{Name: c[0], Tasks: []*api.Task{{Driver: c[1], Env: map[string]string{"DB": c[2]}}}}
		if got := wording.FileWarnings([]*api.Job{j}); len(got) != want {
			t.Errorf("%q: got %v", c, got)
		}
	}
}
