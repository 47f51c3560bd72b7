package config

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cube/api"
)

func loadServerBlock(t *testing.T, body string) (Config, error) {
	path := filepath.Join(t.TempDir(), "agent.hcl")
	if err := os.WriteFile(path, []byte(strings.ReplaceAll("server {; "+body+"; }", "; ", "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	var c Config
	err := c.LoadConfig(path)
	return c, err
}

func TestInvalidNotifyBlock(t *testing.T) {
	const ops, all = `notify "ops" {; url_file = "/hook"; `, `on = ["all"]; `
	for body, want := range map[string]string{
		ops + `on = ["deployment failed"]`:                 `"deployment failed"; did you mean "deployment-failed"?`,
		ops + `on = ["all", "fire"]`:                       `unknown event "fire": must be one of deployment-`,
		ops + `on = []`:                                    `server.notify "ops": "on" must list at least one event`,
		ops + all + `namespaces = []`:                      "namespaces must not be empty",
		ops + all + `namespaces = ["Shop"]`:                `namespace "Shop" must contain only lowercase`,
		ops + all + "}; " + ops + all:                      `server.notify "ops" is already defined`,
		`notify "ops" {; url = "https://h/hunter2"`:        "url is not supported",
		`notify "ops" {; url_file = "https://h/hunter2"`:   "url_file must be the path of a file",
		`notify "https://h/hunter2" {; url_file = "/hook"`: "the name must consist of lowercase letters",
	} {
		_, err := loadServerBlock(t, body+"; }")
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %q", body, err, want)
		}
	}
}

func TestAllEventsOfANamespace(t *testing.T) {
	c, err := loadServerBlock(t, `notify "shop" {; url_file = "/hook"; on = ["all", "node-down"]; `+
		`namespaces = ["shop"]; }`)
	if err != nil {
		t.Fatal(err)
	}
	want := slices.DeleteFunc(api.NotifyEvents(), func(e api.NotifyEvent) bool {
		return e == api.NotifyBackupFailed || e == api.NotifyVolumeProblem
	})
	if got := c.Server.Notify.Webhooks[0].On; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
