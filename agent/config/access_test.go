package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func loadClientBlock(t *testing.T, body string) (Client, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "client.hcl")
	if err := os.WriteFile(path, []byte("client {\n"+body+"\n}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var c Config
	err := c.LoadConfig(path)
	return c.Client, err
}

func TestReservedAndImageGCTogether(t *testing.T) {
	c, err := loadClientBlock(t, "reserved { memory = 5 }\nimage_gc { enabled = false }")
	if err != nil || c.Reserved.Memory != 5 || !c.KeepImages {
		t.Errorf("got %+v, %v", c, err)
	}
}

func TestNamespaceLists(t *testing.T) {
	for body, want := range map[string]string{
		`raw_exec = true`:    "true {default []}",
		`raw_exec = []`:      "false {default []}",
		`raw_exec = ["ops"]`: "true {ops []}",
		`raw_exec = "ops"`:   "must be true, false or a list",
		`raw_exec = ["Ops"]`: `raw_exec: namespace "Ops" must`,

		`host_access = ["Ops"]`: `host_access: namespace "Ops" must`,

		`sandbox = ["ops"]`:           "sandbox true ops",
		`docker_runtimes = ["runsc"]`: "sandbox false default, runtimes [runsc]",
		`docker_runtimes = ["*"]`:     "must be the name of a runtime",

		`registry "docker.io" { namespaces = ["*"] }`:       "false {default [{docker.io *}]}",
		`registry "acme" { namespaces = ["a"] }`:            "invalid registry",
		`registry "https://a.io" { namespaces = ["a"] }`:    "invalid registry",
		`registry "a.io" { namespaces = [] }`:               "must not be empty",
		"volume \"a\" {\npath = \"/a\"\nnamespaces = []\n}": "must not be empty",
	} {
		c, err := loadClientBlock(t, body)
		got := fmt.Sprintf("%v {%v %v} sandbox %v %v, runtimes %v", c.RawExec, c.Access.RawExec, c.Access.Registries,
			c.Sandbox, c.Access.Sandbox, c.Access.Runtimes)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", body, got, want)
		}
	}
}
