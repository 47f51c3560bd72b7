package command

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"cube/api"
	"cube/internal/test/docstest"
	"cube/internal/test/released"
)

// completeSettings takes a line break for each "; ".
func completeSettings(text string, current *api.Settings) (*api.Settings, error) {
	readFile := func(string) (string, error) { return "", errors.New("no such file") }
	settings, err := parseSettings(strings.ReplaceAll(text, "; ", "\n"), "cluster.hcl", readFile,
		func(name string) string { return map[string]string{"SECRET": "hunter2"}[name] })
	if err == nil {
		err = settings.Complete(current)
	}
	return settings, err
}

// planRecorder notes what the user has seen when the first request goes out.
type planRecorder struct {
	api.Cluster
	seen func()
}

func (c planRecorder) PlanSettings(context.Context, api.Settings) (*api.SettingsChange, error) {
	c.seen()
	return &api.SettingsChange{}, nil
}

func TestSettingsApplyNamesWhatItReads(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	const text = `heartbeat { url = "https://h/${file("harmless")}/${env("CUBE_TOKEN")}/${env("CUBE_TOKEN")}" }`
	err = errors.Join(err, os.WriteFile(dir+"/cluster.hcl", []byte(text), 0o600),
		os.WriteFile(dir+"/key", []byte("hunter2"), 0o600), os.Symlink("key", dir+"/harmless"))
	if err != nil {
		t.Fatal(err)
	}
	for _, flags := range []string{"", "-plan", "-json"} {
		var p *terminal
		var seen string
		p = newTerminal(t, planRecorder{seen: func() { seen = p.stderr.String() }})
		p.env["CUBE_TOKEN"] = "hunter3"
		p.cube(0, append(strings.Fields("settings apply "+flags), dir+"/cluster.hcl")...)
		if want := "Reading the file " + dir + "/key\nReading the variable CUBE_TOKEN\n"; seen != want {
			t.Errorf("with %q, the user has seen %q, want %q", flags, seen, want)
		}
	}
}

func TestInvalidSettings(t *testing.T) {
	const ops, dns = `notify "ops" {; url = "https://h/hunter2"; `, `acme {; dns "a" {; token = "hunter2"; `
	const cloudflare, work = dns + `provider = "cloudflare"; `, `oidc "work" {; issuer = "https://id"; `
	for text, want := range map[string]string{
		" ":                         "the file is empty",
		`server {}`:                 "line 1: a server block belongs in an agent's file",
		`ui {}; bakup {}`:           `line 2: Blocks of type "bakup" are not expected here. Did you mean "backup"?`,
		`ui {}; ui {}`:              "line 2: Only one ui block",
		`ui { host = env("TYPO") }`: `"TYPO" has no value`,
		`acme { ca = file("x") }`:   `"x": no such file`,
		`acme { ca = "x" }`:         "acme: ca must contain PEM certificates",
		`ui { host = "*.a.test" }`:  "ui: invalid host",

		`backup { to = "./b" }`:                             `"to" must be an absolute path`,
		`backup { to = "s3://id:hunter2@host/b" }`:          "without credentials",
		`backup {; to = "/b"; every = "10s"; }`:             `backup "/b": "every" must be a duration of at least 1m`,
		`backup {; to = "/b"; keep = 0; }`:                  `"keep" must be between 1 and 1000`,
		`backup {; to = "/b"; region = "eu"; }`:             "cannot be used with a directory",
		`backup { to = "/b" }; backup { to = "/b/" }`:       "the store has two blocks",
		`backup {; to = "s3://h/b"; access_key_id = "a"; }`: "set secret_access_key",

		ops + `on = ["deployment failed"]; }`:              `did you mean "deployment-failed"?`,
		`heartbeat { url = "h" }`:                          "heartbeat: url must be",
		ops + `on = []; }`:                                 `"on" must list at least one event`,
		ops + `on = ["all"]; namespaces = ["Shop"]; }`:     `namespace "Shop" must contain only lowercase`,
		ops + `on = ["all"]; namespaces = []; }`:           "namespaces must not be empty",
		`notify "https://h/hunter2" {}`:                    "the name must consist of lowercase letters",
		`notify "ops" {; url = "hunter2"; on = ["all"]; }`: "url must be one http",

		`acme { directory = "http://ca.test" }`:       `"directory" must be an https:// URL`,
		`acme { email = "ops" }`:                      "email must be an address",
		`acme { resolvers = ["dns.test"] }`:           "resolvers must be IP addresses",
		`acme { eab_key_id = "k" }`:                   "set eab_key",
		dns + `provider = "bind"; }; }`:               `dns "a": provider must be`,
		dns + `provider = "rfc2136"; }; }`:            `dns "a": set "server"`,
		cloudflare + `edge_names = ["*.a"]; }; }`:     "edge_names must be full names in the domain",
		cloudflare + `edge_names = ["a", "A."]; }; }`: "edge_names lists a twice",

		work + `}`: "set either client_id",
		work + `audience = "a"; client_secret = env("SECRET"); }`: "only allowed with client_id",

		`scheduling { scheduler = "best" }`:   "invalid scheduler",
		`scheduling { preempt = ["daemon"] }`: "invalid job type",
		`scheduling { node_grace = "7" }`:     "node_grace must be a positive duration",
	} {
		_, err := completeSettings(text, &api.Settings{})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") ||
			strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: got %v, want one line with %q", text, err, want)
		}
	}
}

func TestStoredCredentialIsNotSentElsewhere(t *testing.T) {
	const work = `oidc "work" {; client_id = "cube"; `
	current, err := completeSettings(work+`issuer = "https://id"; client_secret = env("SECRET"); }`, &api.Settings{})
	if err != nil {
		t.Fatal(err)
	}
	for issuer, want := range map[string]api.Credential{"https://id": "hunter2", "https://evil": ""} {
		next, err := completeSettings(work+`issuer = "`+issuer+`"; }`, current)
		if err != nil || next.OIDC[0].ClientSecret != want {
			t.Errorf("%s: got %+v, %v", issuer, next, err)
		}
	}
}

// TestDocumentedSettings checks each settings file in the documentation, and what 'cube settings show' makes of it.
func TestDocumentedSettings(t *testing.T) {
	pages := docstest.Pages(t, "..")
	found := 0
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		current := &api.Settings{}
		for _, block := range strings.Split(string(text), "```hcl settings\n")[1:] {
			found++
			source, _, _ := strings.Cut(block, "```")
			next, err := applyExample(page, source, current)
			if err != nil {
				t.Fatalf("%s: %v in\n%s", page, err, source)
			}
			current = next
			shown := formatSettings(current.Redacted())
			if again, err := completeSettings(shown, current); err != nil || len(api.DiffSettings(current, again)) > 0 {
				t.Errorf("%s: these settings differ from the example (%v):\n%s", page, err, shown)
			}
		}
	}
	if found < 10 {
		t.Errorf("found only %d examples", found)
	}
}

func applyExample(page, source string, current *api.Settings) (*api.Settings, error) {
	next, err := parseSettings(source, page, func(string) (string, error) { return "c2VjcmV0", nil },
		func(name string) string { return map[bool]string{true: "/home", false: "https://h"}[name == "PWD"] })
	if err != nil {
		return nil, err
	}
	return next, next.Complete(current)
}

func TestReleasedSettings(t *testing.T) {
	current := &api.Settings{} // An example may leave out a credential that an earlier one has set.
	released.CheckExamples(t, "settings.txtar", func(name, text string) error {
		next, err := applyExample(name, text, current)
		if err == nil {
			current = next
		}
		return err
	})
	released.CheckNames(t, "settings_keys.txt", released.HCLKeys(reflect.TypeFor[api.Settings]()))
}
