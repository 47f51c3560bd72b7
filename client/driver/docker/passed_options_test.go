package docker

import (
	"strings"
	"testing"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/transcript"
)

func hostOptions() map[string]any {
	return map[string]any{
		"cap_add": []any{"NET_RAW"}, "cgroupns_mode": "host", "device_cgroup_rules": []any{"c 1:3 r"},
		"devices": []any{"/dev/sda:r"}, "host_paths": []any{"/:/host"}, "ipc_mode": "host", "network_mode": "host",
		"pid_mode": "host", "pids_limit": -1, "privileged": true, "security_opt": []any{"systempaths=unconfined"},
		"sysctls": map[string]any{"net.ipv4.conf.all.proxy_arp": "1"}, "userns_mode": "host", "uts_mode": "host",
	}
}

func TestHostAccessNeedsTheNodeAndTheSubmitter(t *testing.T) {
	for name, value := range hostOptions() {
		allowed := driver.Config{Job: "ops:web", Options: map[string]any{name: value},
			Access: api.NodeAccess{Host: api.NamespaceList{"ops"}}}
		o, err := parseOptions(allowed.Options)
		if err != nil {
			t.Fatal(err)
		}
		h := hostConfig(&allowed, o, true)
		if err := checkHostConfig(h, &allowed); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		for why, deny := range map[string]func(*driver.Config){
			"in another namespace":    func(c *driver.Config) { c.Job = "web" },
			"by default":              func(c *driver.Config) { *c = driver.Config{Job: "web", Options: c.Options} },
			"without the capability":  func(c *driver.Config) { c.NoHost = true },
			"without being asked for": func(c *driver.Config) { c.Options = nil },
		} {
			c := allowed
			deny(&c)
			if checkHostConfig(h, &c) == nil {
				t.Errorf("%s was accepted %s", name, why)
			}
		}
	}
}

func TestLogOfATerminal(t *testing.T) {
	const first, second = "2026-01-01T00:00:01.000000000Z ", "2026-01-01T00:00:02.000000000Z "
	part := strings.Repeat("x", 16<<10)
	log := strings.Repeat(first+part, 5) + first + "end\r\n" + second + "prompt> "
	var got string
	err := copyLog(strings.NewReader(log), func(r transcript.Record) error {
		got += string(r.Text)
		return nil
	})
	if err != nil || got != strings.Repeat(part, 5)+"end\nprompt> " {
		t.Errorf("got %q, %v", strings.ReplaceAll(got, part, "(part)"), err)
	}
}
