//go:build integration

package e2e

import (
	"fmt"
	"testing"

	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

// TestDockerRuntimes uses runc under other names, because gVisor doesn't run on every test machine.
func TestDockerRuntimes(t *testing.T) {
	t.Parallel()
	s := &site{fleet: &fleet{t: t}, router: newRouter(t)}
	host := s.router.attach(t, "n1", 1)
	awaitText(t, "Docker's log", "API listen on",
		host.startDocker(t, "--add-runtime", "second=runc", "--add-runtime", "third=runc").String)
	host.importHello(t)
	config := write(t, "agent.hcl", `client { docker_runtimes = ["second", "absent"] }`)
	s.servers = []*process{{name: "n1", host: host, bind: host.ip, dir: t.TempDir(), log: &lockedBuffer{},
		args: []string{"-server", "-client", "-config", config}}}
	t.Cleanup(s.logFailure)
	s.servers[0].start(t)
	waittest.Eventually(s.t, "the node is ready", generous, func() error { return s.nodesReady(1) })
	file := func(runtime string) string {
		return write(t, "task.hcl", fmt.Sprintf(`task %q {
  image = %q
  config { runtime = %[1]q }
  port "http" { to = 8080 }
  update { min_healthy_time = "0s" }
}`, runtime, helloimage.Tag))
	}
	for runtime, advice := range map[string]string{"third": "docker_runtimes", "absent": "daemon.json"} {
		s.does("run", "-detach", file(runtime))
		s.comesToSay(generous, advice, "task", "explain", runtime)
	}
	s.does("run", file("second"))
	if got := host.sh(t, "docker inspect -f {{.HostConfig.Runtime}} $(docker ps -q)"); got != "second" {
		t.Errorf("the containers have the runtimes %q", got)
	}
}
