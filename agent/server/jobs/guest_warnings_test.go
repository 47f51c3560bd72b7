package jobs

import (
	"strings"
	"testing"

	"cube/api"
)

func TestGuestWarnings(t *testing.T) {
	ports := []api.Port{{}}
	file := func(to string) []api.Template { return []api.Template{{Destination: to}} }
	for i, c := range []struct {
		task api.Task
		want string
	}{
		{api.Task{Driver: "exec", Ports: ports, Templates: file("/etc/a")}, ""},
		{api.Task{Driver: "qemu", Ports: ports}, "Add an http check"},
		{api.Task{Driver: "qemu", Ports: ports, Checks: []api.Check{{Type: api.CheckTCP}}}, "Add an http check"},
		{api.Task{Driver: "qemu", Ports: ports, Checks: []api.Check{{Type: api.CheckHTTP}}}, ""},
		{api.Task{Driver: "qemu", Templates: file("/cloud-init/user-data")}, ""},
		{api.Task{Driver: "qemu", Templates: file("/secrets/a")}, ""},
		{api.Task{Driver: "qemu", Templates: file("/secrets.conf")}, `can't see the template "/secrets.conf"`},
		{api.Task{Driver: "qemu", Config: map[string]any{}}, "loses all changes"},
	} {
		if c.task.Config == nil {
			c.task.Config = map[string]any{"volume": "disk"}
		}
		got := strings.Join(guestWarnings([]*api.Job{{Tasks: []*api.Task{&c.task}}}), "\n")
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("case %d: got %q, want %q", i, got, c.want)
		}
	}
}
