package command

import (
	"strings"
	"testing"
)

func TestSetSeveralSecrets(t *testing.T) {
	withCluster(t, 1, func(u user) {
		set := func(code int, lines string) {
			u.t.Helper()
			u.meta.Stdin = strings.NewReader(lines)
			u.types(code, "secret", "set", "-from-env-file", "-")
		}
		set(0, "id=1\nkey=1\npassword=1")
		u.runs(0, fakeTask("web", `env = { ID = secret("id"), KEY = secret("key") }`))
		u.runs(0, fakeTask("db", `env = { POSTGRES_PASSWORD = secret("password") }`,
			`volume "data" { destination = "/data" }`))
		for lines, complaint := range map[string]string{
			"id=3\nkey=": "must not be empty", "id=3\nkey=a$b": "single quotes", "id=3\npassword=3": "-accept-loss",
		} {
			set(1, lines)
			u.complains(complaint)
		}
		set(0, "id=2\nkey='a$b'\npassword=1")
		u.shows(`"id" version 2`, `"key" version 2`, `"password" already has`, "Rolling them out to web")
		if j := u.job("web").Job; j.Version != 2 || j.SecretVersions()["id"] != 2 || j.SecretVersions()["key"] != 2 {
			u.t.Errorf("version %d has the secrets %v", j.Version, j.SecretVersions())
		}
	})
}
