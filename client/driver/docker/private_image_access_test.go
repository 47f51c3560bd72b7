package docker

import "testing"

func TestAttackImageAlias(t *testing.T) {
	for name, want := range map[string]bool{
		"ghcr.io/acme/app:1":                 true,
		"docker.io/library/redis":            true,
		"index.docker.io/acme/web:1":         true,
		"docker.io/ghcr.io/acme/app:1":       false,
		"index.docker.io/ghcr.io/acme/app:1": false,
		"library/ghcr.io/acme/app:1":         false,
		"library/acme/web:1":                 false,
	} {
		if got := hasName([]string{"ghcr.io/acme/app:1", "redis:latest", "acme/web:1"}, name); got != want {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}
