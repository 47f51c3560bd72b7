package convert

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestSplitVolumesGetAFinding(t *testing.T) {
	for _, c := range []struct {
		kind, mode string
		count      int
		want       bool
	}{
		{"service", "single-node-writer", 3, true},
		{"service", "single-node-writer", 1, false},
		{"service", "single-node-multi-writer", 3, false},
		{"service", "single-node-reader-only", 3, false},
		{"batch", "single-node-writer", 3, false},
	} {
		r, err := Nomad(fmt.Appendf(nil, `job "db" {
  type = %q
  group "db" {
    count = %d
    volume "data" {
      type        = "host"
      source      = "data"
      access_mode = %q
    }
    task "db" {
      driver = "docker"
      config { image = "postgres:17" }
      volume_mount {
        volume      = "data"
        destination = "/data"
      }
    }
  }
}`, c.kind, c.count, c.mode), Options{FileName: "db.nomad"})
		if err != nil {
			t.Fatal(err)
		}
		advises := func(f Finding) bool { return strings.Contains(f.Instead, "replicated = true") }
		if slices.ContainsFunc(r.Findings, advises) != c.want {
			t.Errorf("%+v: got the findings %+v", c, r.Findings)
		}
	}
}
