package command

import "testing"

func TestRouteMaintenance(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.runs(0, "task \"web\" {\n driver = \"fake\"\n port \"http\" { check = false }\n route \"a.test\" {}\n}",
			"-detach")
		shows := func(code int, want string, args ...string) {
			u.t.Helper()
			u.types(code, args...)
			if code == 0 {
				u.shows(want)
			} else {
				u.complains(want)
			}
		}
		shows(1, "whole host", "route", "maintenance", "on", "a.test/x")
		shows(1, "no route has", "route", "maintenance", "on", "b.test")
		shows(1, "access_log = true", "route", "logs", "a.test")
		shows(0, "a.test is in maintenance", "route", "maintenance", "on", "https://a.test/")
		for _, args := range [][]string{{"status"}, {"status", "web"}, {"route"}, {"route", "a.test"}} {
			shows(0, "cube route maintenance off a.test", args...)
		}
		u.types(0, "stop", "-detach", "web")
		shows(0, "out of maintenance", "route", "maintenance", "web", "off")
		shows(0, "the job is stopped", "route", "a.test")
	})
}
