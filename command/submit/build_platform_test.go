package submit

import (
	"strings"
	"testing"

	"cube/api"
)

func TestChooseArchitecture(t *testing.T) {
	for _, c := range []struct{ ready, down, want string }{
		{"", "", "arm64"},
		{"amd64 amd64 arm64", "", "arm64"},
		{"amd64", "arm64", "amd64"},
		{"amd64 riscv64 riscv64", "amd64 amd64", "riscv64"},
		{"riscv64 amd64", "", "amd64"},
		{"", "amd64", "amd64"},
	} {
		var nodes []*api.NodeView
		for status, list := range map[api.NodeStatus]string{api.NodeReady: c.ready, api.NodeDown: c.down} {
			for architecture := range strings.FieldsSeq(list) {
				node := api.Node{Status: status, Attributes: map[string]string{"cpu.arch": architecture}}
				nodes = append(nodes, &api.NodeView{Node: node})
			}
		}
		if got := chooseArchitecture("arm64", nodes); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestEmulationAdvice(t *testing.T) {
	if got := emulationAdvice("linux/aarch64/v8"); !strings.Contains(got, "--install arm64'") {
		t.Errorf("got %q", got)
	}
	if got := emulationAdvice(""); got != "" {
		t.Errorf("a native build got %q", got)
	}
}
