package jobspec

import (
	"fmt"
	"strings"
	"testing"

	"cube/api"
)

func parseTogether(job, task string) (*File, error) {
	const source = "job \"app\" {\n%s\ntask \"web\" {\nimage = \"i\"\n%s\n}\n}"
	return Parse(fmt.Appendf(nil, source, job, task), "app.hcl", nil)
}

func TestNetworkSettingsReplaceInstances(t *testing.T) {
	web := func(settings string) *api.Task {
		f, err := parseTogether("together = true\n"+settings, "")
		if err != nil {
			t.Fatal(err)
		}
		return f.Jobs[0].Tasks[0]
	}
	if !api.SameInstance(web(""), web(`network "default" {}`)) {
		t.Error("an empty block changes the task")
	}
	if api.SameInstance(web(""), web(`network "default" { internal = true }`)) {
		t.Error("the task keeps its way out")
	}
	for settings, want := range map[string]bool{`ipv6 = true`: false, `external = "x"`: true,
		`subnets = ["10.1.0.0/24"]`: true} {
		if web(`network "default" { `+settings+` }`).ReachesHost() != want {
			t.Errorf("%s: want host access to be %t", settings, want)
		}
	}
}

func TestInvalidNetworks(t *testing.T) {
	const together = "together = true\n"
	const subnet = together + "network \"a\" { subnets = [\"10.1.0.0/24\"] }\n"
	for _, c := range [][3]string{
		{"", `network "a" {}`, "need together = true"},
		{`network "a" {}`, "", "need together = true"},
		{together + `type = "system"`, "", "not allowed in a system job"},
		{together, `network "a" { aliases = ["a b"] }`, "invalid alias"},
		{together, `network "a" { addresses = ["10.1.0.5"] }`, "need subnets"},
		{together, "count = 2\nport \"p\" { static = 8000 }", "one instance at a time"},
		{together + `network "a" { subnets = ["169.254.0.0/16"] }`, "", "invalid subnet"},
		{together + `network "a" { external = "host" }`, "", "docker network create"},
		{together, `config { network_mode = "task:vpn" }`, "no task"},
		{together, `config { network_mode = "task:web" }`, "single container"},
		{subnet, `network "a" { addresses = ["10.1.0.255"] }`, "not a usable address"},
		{subnet, `network "a" { addresses = ["10.1.0.1"] }`, "gateway"},
		{subnet + `network "b" { subnets = ["10.1.0.0/16"] }`, "network \"a\" {}\nnetwork \"b\" {}", "overlap"},
	} {
		if _, err := parseTogether(c[0], c[1]); err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%q: got %v", c, err)
		}
	}
}
