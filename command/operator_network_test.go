package command

import "testing"

func TestNetworkSettings(t *testing.T) {
	withCluster(t, 1, func(u user) {
		set := func(code int, flags ...string) {
			u.t.Helper()
			u.types(code, append([]string{"operator", "network", "set"}, flags...)...)
		}
		for _, bad := range []string{"8.8.0.0/16", "10.200.0.0/24", "10.200.0.1/16", "192.168.0.0/15", "fd00::/8"} {
			set(1, "-range", bad)
			u.complains("must be a private IPv4 network")
		}
		set(1, "-range", "10.0.0.0/8")
		u.complains("Choose a range that your machines don't use")
		set(1, "-tunnel", "off")
		u.complains("unknown flag -tunnel", "cube operator doctor")

		set(0, "-range", "100.80.0.0/15")
		u.runs(0, fakeTask("web"))
		set(1, "-range", "100.90.0.0/15")
		u.complains("Stop all jobs")
		u.types(0, "operator", "network", "status")
		u.shows("100.80.0.0/17", "100.80.128.0/17", "100.81.0.0/16")
	})
}
