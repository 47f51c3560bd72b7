//go:build integration

package e2e

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/internal/hello/helloimage"
)

func TestSandboxesObeyTheNetwork(t *testing.T) {
	t.Parallel()
	flags := []string{"-config", write(t, "agent.hcl", "client { sandbox = true }")}
	s := newSite(t, newRouter(t), nil, flags, flags)
	task := func(name, node, body string) string {
		return fmt.Sprintf(`task %q {
  constraint {
    attribute = "node.name"
    value     = %q
  }
  update { min_healthy_time = "0s" }
  %s
}
`, name, node, body)
	}
	program := func(port int) string {
		return fmt.Sprintf(`driver = "exec"
  command = "/artifacts/hello"
  args    = ["-listen", ":%d"]
  artifact "hello" { source = %q }`, port, helloBinary)
	}
	const port = "\nport \"http\" {\nstatic = %d\nto = %d\nallow = [\"callers/friend\"]\n}"
	s.does("run", "-allow-read", helloBinary, write(t, "app.hcl", `job "callers" {`+"\n"+
		task("friend", "n1", program(7001))+task("stranger", "n1", program(7002))+"}\njob \"app\" {\n"+
		task("near", "n1", program(7003)+fmt.Sprintf(port, 7003, 7003))+
		task("far", "n2", program(7004)+fmt.Sprintf(port, 7004, 7004))+
		task("box", "n1", fmt.Sprintf("image = %q"+port, helloimage.Tag, 7005, 8080))+"}"))
	n1, n2 := s.clients[0], s.clients[1]
	n1.host.sh(t, "ip address add 169.254.169.254/32 dev lo")
	private := func(node string) string {
		return strings.TrimSpace(s.does("node", "status", "-t", "{{.Node.Network.Address}}", node))
	}
	container := n1.host.sh(t, "docker inspect -f '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' "+
		"$(docker ps -q)")
	names := "near.app.cube.internal:7003 far.app.cube.internal:7004 box.app.cube.internal:8080"
	direct := fmt.Sprintf("127.0.0.1:7003 %s:7003 %s:7005 %s:7004 %s:8080 169.254.169.254:7002",
		n1.bind, private("n1"), private("n2"), container)
	const script = `for to in %s; do if curl -fsm5 -o /dev/null http://$to; then echo $to; fi; done`
	want := func(who, got, want string) error {
		if got = strings.Join(strings.Fields(got), " "); got != want {
			return fmt.Errorf("%s reaches %q, want %q", who, got, want)
		}
		return nil
	}
	reaches := func(who, wanted string) error {
		_, out := s.cube("task", "exec", "callers/"+who, "--", "sh", "-c", fmt.Sprintf(script, names+" "+direct))
		return want(who, out, wanted)
	}
	check := func() error {
		return errors.Join(want("the node", n1.host.sh(t, script, direct), direct), reaches("friend", names),
			reaches("stranger", ""))
	}
	s.eventually("the rules hold", 30*time.Second, check)
	s.comesToSay(30*time.Second, "169.254.169.254", "task", "status", "callers")
	if _, err := n2.host.try("curl -fsm1 http://%s:7001", n1.bind); err == nil {
		t.Error("another machine reaches an undeclared port")
	}

	n1.end(t, syscall.SIGTERM)
	n1.host.sh(t, `nft list table $(nft list tables | grep -o 'inet cube-[0-9.]*$') >/run/rules
		(sed -n '1s/\(.*\){/delete \1/p' /run/rules; cat /run/rules) | nft -f -`)
	n1.args[1] = write(t, "off.hcl", "client { sandbox = false }") // must not leave the instances unprotected
	n1.start(t)
	s.comesToSay(30*time.Second, "no longer enabled", "node", "status", "n1")
	s.eventually("the rules hold after a restart and a reload of the firewall", time.Minute, check)
}
