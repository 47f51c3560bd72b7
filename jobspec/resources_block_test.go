package jobspec

import (
	"encoding/json"
	"strings"
	"testing"

	"cube/api"
)

func TestMemoryLimit(t *testing.T) {
	for _, c := range []struct {
		hcl, json       string
		reserved, limit int64
	}{
		{``, ``, 128, 512},
		{`cpu = 1`, `"CPU": 1000`, 128, 512},
		{`memory = 128`, `"Memory": 128`, 128, 128},
		{`memory = 1024`, `"Memory": 1024`, 1024, 1024},
		{`memory_max = 256`, `"MemoryMax": 256`, 128, 256},
		{"memory = 256\nmemory_max = \"1GiB\"", `"Memory": 256, "MemoryMax": 1024`, 256, 1024},
	} {
		block := "resources {\n" + c.hcl + "\n}\n"
		file, err := parseWithSecrets(block+"sidecar \"s\" {\nimage = \"x\"\n"+block+"}", "")
		if err != nil {
			t.Fatal(err)
		}
		var decoded api.Task
		object := `"Resources": {` + c.json + `}`
		if err := json.Unmarshal([]byte(`{`+object+`, "Parts": [{`+object+`}]}`), &decoded); err != nil {
			t.Fatal(err)
		}
		parsed := file.Jobs[0].Tasks[0]
		for _, r := range []api.Resources{parsed.Resources, parsed.Parts[0].Resources, decoded.Resources,
			decoded.Parts[0].Resources} {
			if r.Memory != c.reserved || r.MemoryLimit() != c.limit {
				t.Errorf("%q: %+v, want %d MiB reserved and a limit of %d MiB", c.hcl, r, c.reserved, c.limit)
			}
		}
		if held := parsed.Reserved(); held.MemoryLimit() != 2*c.reserved {
			t.Errorf("%q: the instance reserves %+v", c.hcl, held)
		}
	}
}

func TestAttackLimitsInTaskFiles(t *testing.T) {
	for _, c := range []struct{ body, want string }{
		{`resources { cpu_max = 0.05 }`, "cpu_max must not be less than cpu (0.1)"},
		{`resources { cpu_max = -1 }`, "cpu_max must be between 0.01 and"},
		{`resources { memory = "unlimited" }`, "memory must be a size"},
		{`resources { memory_max = 64 }`, "memory_max must not be less than memory"},
		{`config { shm_size = "0MiB" }`, "at least 1 MiB"},
		{`config { ulimits = { rtprio = 99 } }`, `ulimits cannot set "rtprio"`},
		{`config { ulimits = { nofile = -1 } }`, "at most 1048576"},
		{`config { ulimits = { core = "unlimited:5" } }`, "above its hard limit"},
		{`config { ulimits = { core = "many" } }`, "must set core to a number"},
		{`config { sysctls = { "vm.max_map_count" = 1 } }`, "set it on the node"},
		{`config { network_mode = "${meta.mode}" }`, `must be "host", "none" or`},
		{`config { pid_mode = "container:db" }`, `must be "host"`},
		{`config { host_paths = ["cube-volume:/data"] }`, "must be /path:/destination"},
		{`config { devices = ["/dev/a:/dev/b:x"] }`, "must be /path"},
		{`config { dns_search = ["a\nnameserver b"] }`, "single words"},
		{`config { security_opt = ["seccomp=./profile.json"] }`, "a profile's JSON"},
		{`config { sysctls = { "net.core.somaxconn" = "1\nx2" } }`, "one or more numbers"},
		{"sidecar \"s\" {\nimage = \"x\"\nconfig { sysctls = { \"net.core.somaxconn\" = 1 } }\n}", "sidecars share"},
	} {
		if _, err := parseWithSecrets(c.body, ""); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s\ngot %v\nwant %s", c.body, err, c.want)
		}
	}
}
