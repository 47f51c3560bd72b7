package command

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestNetworkSettings(t *testing.T) {
	withCluster(t, 1, func(u user) {
		set := func(code int, addresses string) {
			u.t.Helper()
			file := filepath.Join(u.t.TempDir(), "cluster.hcl")
			if err := os.WriteFile(file, fmt.Appendf(nil, "network { range = %q }", addresses), 0o600); err != nil {
				u.t.Fatal(err)
			}
			u.types(code, "settings", "apply", file)
		}
		for _, bad := range []string{"8.8.0.0/16", "10.200.0.0/24", "10.200.0.1/16", "192.168.0.0/15", "fd00::/8"} {
			set(1, bad)
			u.complains("must be a private IPv4 network")
		}
		set(1, "10.0.0.0/8")
		u.complains("Choose a range that your machines don't use")

		set(0, "100.80.0.0/15")
		u.runs(0, fakeTask("web"))
		set(1, "100.90.0.0/15")
		u.complains("Stop all jobs")
		u.types(0, "operator", "network", "status")
		u.shows("100.80.0.0/17", "100.80.128.0/17", "100.81.0.0/16")
	})
}
