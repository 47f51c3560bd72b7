package jobspec

import (
	"strings"
	"testing"
)

func TestSandboxRefusals(t *testing.T) {
	const (
		program = `driver = "exec"; command = "x"; `
		java    = `driver = "java"; artifact "a" { source = "a" }; `
		small   = `driver = "qemu"; artifact "a" { source = "a" }; config { disk = "a" }; `
		guest   = small + `resources { memory = 512 }; `
	)
	for _, c := range [][2]string{
		{program + `user = "root"`, "remove user"},
		{program + `image = "i"`, "image is not supported"},
		{java, "requires a jar or a class"},
		{java + `config { jar = "b" }`, "jar must name an artifact"},
		{java + `config { jar = "a" }; command = "java"`, "remove command"},
		{java + `config { jar = "a" }; sidecar "s" { command = "x" }`, "sidecar"},
		{small, "at least 256 MiB"},
		{guest + `args = ["-kernel"]`, "remove args"},
		{guest + `volume "v" { destination = "/v" }`, "nothing would be stored"},
		{guest + `check "c" {; type = "exec"; command = ["true"]; }`, "use an http check"},
		{`image = "i"; config { runtime = "${meta.runtime}" }`, "name of a runtime"},
		{`image = "i"; config { runtime = "runsc" }; sidecar "s" {}`, "cannot have sidecars"},
		{`image = "i"; prestart "p" {; config { runtime = "runc" }; }`, "task's config"},
	} {
		source := strings.ReplaceAll(`task "t" {; `+c[0]+"; }", "; ", "\n")
		if got := Diagnostics([]byte(source), "f.hcl", nil); len(got) != 1 || !strings.Contains(got[0].Message, c[1]) {
			t.Errorf("%s: got %v, want %q", c[0], got, c[1])
		}
	}
}
