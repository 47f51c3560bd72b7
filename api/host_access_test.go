package api

import (
	"strings"
	"testing"
)

func TestHostSettings(t *testing.T) {
	for _, c := range []struct {
		option string
		value  any
		want   string
	}{
		{"cap_add", []any{"cap_chown", "SETUID"}, ""},
		{"cap_add", []any{"KILL", "NET_RAW", "all"}, "cap_add NET_RAW, cap_add all"},
		{"cap_add", []any{"${CUBE_META_c}"}, "cap_add ${CUBE_META_c}"},
		{"host_paths", []any{"/etc/localtime:/etc/localtime:ro"}, ""},
		{"host_paths", []any{"/etc/localtime:/etc/localtime"}, "host_paths /etc/localtime:/etc/localtime"},
		{"network_mode", "none", ""},
		{"network_mode", "host", "network_mode host"},
		{"pids_limit", 4096.0, ""},
		{"pids_limit", 0, "pids_limit 0"},
		{"pids_limit", 4097, "pids_limit 4097"},
		{"privileged", false, ""},
		{"privileged", true, "privileged"},
		{"security_opt", []any{"no-new-privileges:true", "label:disable"}, "security_opt label:disable"},
		{"sysctls", map[string]any{"net.ipv4.ip_forward": "1", "net.x": "1"}, "sysctls net.x"},
		{"future", "x", "future x"},
	} {
		task := &Task{Driver: DefaultDriver, Config: map[string]any{c.option: c.value}, Release: &Release{}}
		if got := strings.Join(task.HostAccess(), ", "); got != c.want {
			t.Errorf("%s = %v: got %q, want %q", c.option, c.value, got, c.want)
		}
		withSidecar := &Task{Driver: DefaultDriver, Parts: []TaskPart{{Config: task.Config}}}
		if want := c.want != ""; withSidecar.ReachesHost() != want || task.releaseTask().ReachesHost() != want {
			t.Errorf("%s = %v is judged differently in a sidecar or a release step", c.option, c.value)
		}
	}
}
