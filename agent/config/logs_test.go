package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLogsConfig(t *testing.T) {
	file := func(text string) string {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	var limited Config
	err := limited.LoadConfig(file("client {\nlogs { max_size = \"5GiB\" }\n}"))
	if c := limited.Client; err != nil || c.Logs != nil || c.LogLimits.Bytes != 5<<30 {
		t.Errorf("without a receiver: got %v, %+v, %v", c.Logs, c.LogLimits, err)
	}
	credentials := func(text string) string { return fmt.Sprintf("credentials_file = %q", file(text)) }
	for _, c := range []struct{ to, more, want string }{
		{"loki+https://logs.example.com", credentials("# production\nAuthorization: Bearer hunter2\n"), ""},
		{"otlp+http://[::1]:4318", "", ""},
		{"syslog+tls://logs.example.com", "", ""},
		{"https://logs.example.com", "", `the "to" address must start with loki+https://`},
		{"syslog+udp://logs.example.com", "", `got "syslog+udp://"`},
		{"logs.example.com", "", `the "to" address must be a URL such as`},
		{"loki+https://me:hunter2@logs.example.com", "", "use credentials_file"},
		{"loki+https://logs.example.com:99999", "", "must be between 1 and 65535"},
		{"syslog+tcp://logs.example.com/app", "", "must not have a path"},
		{"syslog+tcp://logs.example.com", credentials("hunter2"), "use syslog+tls://"},
		{"syslog+tls://logs.example.com", credentials("hunter2"), "must contain a certificate and its key"},
		{"loki+https://logs.example.com", credentials("Bearer hunter2"), "must be an HTTP header"},
		{"loki+https://logs.example.com", credentials("\n"), "is empty"},
		{"loki+https://logs.example.com", `credentials_file = "/dev/zero"`, "is not a regular file"},
		{"loki+https://logs.example.com", credentials(strings.Repeat("#", 5<<20)), "is too large"},
		{"loki+https://logs.example.com", `ca_file = "/missing"`, "ca_file: open /missing"},
		{"", `max_age = "a week"`, "max_age must be a duration"},
		{"", `max_size = "5"`, "max_size must be a size of at least 1MiB"},
	} {
		var cfg Config
		err := cfg.LoadConfig(file(fmt.Sprintf("client {\nlogs {\nto = %q\n%s\n}\n}", c.to, c.more)))
		got := fmt.Sprint(err)
		switch {
		case c.want == "" && (err != nil || cfg.Client.Logs.String() != c.to):
			t.Errorf("%s: got %v, %v", c.to, cfg.Client.Logs, err)
		case !strings.Contains(got, c.want) || strings.Contains(got, "hunter2"):
			t.Errorf("%s %s: got %q, want %q and no password", c.to, c.more, got, c.want)
		}
	}
}
