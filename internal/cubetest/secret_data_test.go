package cubetest

import (
	"strings"
	"testing"
	"time"

	"cube/internal/memnet"
)

func TestSecretChangesUnderData(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		o := &operator{Cluster: New(t, 1, 1)}
		o.NodesReady(1, time.Minute)
		expect := func(value, line string, code int, want string) {
			t.Helper()
			o.stdin = value
			if s := o.cube(line); s.code != code || !strings.Contains(s.err, want) || want == "" && s.err != "" {
				t.Fatalf("cube %s: got %+v, want exit code %d and %q", line, s, code, want)
			}
		}
		for _, name := range []string{"in-env", "in-file", "license", "smtp-password"} {
			expect("old", "secret set "+name, 0, "")
		}
		o.Submit(`job "shop" {
			task "db" {
				driver = "fake"
				env = { DB_PASSWORD = secret("in-env"), PASSWORD_FILE = "/secrets/in-file", KEY = secret("license") }
				secret "in-file" {}
				volume "data" { destination = "/data" }
			}
			task "web" {
				driver = "fake"
				env    = { SMTP_PASSWORD = secret("smtp-password") }
			}
		}`)
		o.pause(30)
		expect("new", "secret set in-env", 1, "Nothing was changed. To go ahead, add -accept-loss shop")
		expect("new", "secret set in-file", 1, "Change it in the database first")
		expect("old", "secret set in-env", 0, "")
		expect("new", "secret set smtp-password", 0, "")
		expect("new", "secret set license", 0, `task "db" has data`)
		expect("new", "secret set -accept-loss shop in-env", 0, "")
		expect("", "task stop shop", 0, "")
		expect("", "secret revert in-env", 1, "-accept-loss shop")
	})
}
