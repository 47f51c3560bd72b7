package api

import "testing"

func TestCanonicalImage(t *testing.T) {
	for name, want := range map[string]string{
		"redis":                      "redis:latest",
		"docker.io/library/redis:7":  "redis:7",
		"index.docker.io/shop/web":   "shop/web:latest",
		"r.example:5000/library/web": "r.example:5000/library/web:latest",
		"redis:7@sha256:12":          "redis@sha256:12",
		"${meta.registry}/web:1":     "${meta.registry}/web:1",
	} {
		if got := CanonicalImage(name); got != want {
			t.Errorf("CanonicalImage(%q) = %q, want %q", name, got, want)
		}
	}
}
