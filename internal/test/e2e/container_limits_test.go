//go:build integration

package e2e

import (
	"regexp"
	"testing"
)

const tunedTask = `
task "db" {
  image = "cube/hello:1"
  args  = ["-listen", "none"]
  update { min_healthy_time = "0s" }

  config {
    shm_size = "256MiB"
    ulimits  = { nofile = "1000:2000" }
    sysctls  = { "net.core.somaxconn" = 777, "kernel.sem" = "250 32000 100 128" }
  }
}
`

func TestContainerLimits(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.123")
	f.does("task", "run", write(t, "db.hcl", tunedTask))
	for file, want := range map[string]string{
		"/proc/mounts":                 `/dev/shm .*size=262144k`,
		"/proc/1/limits":               `open files +1000 +2000 `,
		"/proc/sys/net/core/somaxconn": `^777\n`,
		"/proc/sys/kernel/sem":         `^250\s32000\s100\s128\n`,
	} {
		if got := f.does(execHello("db", "-print="+file)...); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%s does not match %s:\n%s", file, want, got)
		}
	}
}
