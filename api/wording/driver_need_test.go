package wording

import (
	"strings"
	"testing"

	"cube/api"
)

func TestDriverNeeds(t *testing.T) {
	has := func(name, value string) api.DriverInfo {
		return api.DriverInfo{Detected: true, Healthy: true, Attributes: map[string]string{name: value}}
	}
	n := &api.Node{Access: api.NodeAccess{Runtimes: []string{"runsc", "kata"}}, Drivers: map[string]api.DriverInfo{
		"docker": has(api.AttributeRuntimes, "nvidia,runsc"), "java": has(api.AttributeJavaVersions, "21,18"),
		"qemu": has(api.AttributeKVM, "false"), "raw_exec": {Reason: "install it"},
	}}
	for _, c := range []struct {
		namespace, driver, option string
		value                     any
		want                      string
	}{
		{"shop", "docker", "runtime", "runsc", ""},
		{"default", "docker", "runtime", "nvidia", "docker_runtimes"},
		{"default", "docker", "runtime", "kata", "no runtime kata"},
		{"default", "java", "version", 18, ""},
		{"default", "java", "version", 8, "openjdk-8-jre-headless"},
		{"shop", "java", "version", 18, "shop"},
		{"default", "qemu", "emulate", true, ""},
		{"default", "qemu", "emulate", false, "no KVM"},
		{"shop", "exec", "", nil, `sandbox = ["shop"]`},
		{"default", "raw_exec", "", nil, "install it"},
	} {
		task := &api.Task{Driver: c.driver, Config: map[string]any{c.option: c.value}}
		got := Reason(api.DriverNeedOf(c.namespace, task).Lacks(n))
		if !strings.Contains(got, c.want) || (c.want == "" && got != "") {
			t.Errorf("%v: got %q", c, got)
		}
	}
}
