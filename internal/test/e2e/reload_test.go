//go:build integration

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"cube/api"
	"cube/internal/test/waittest"
)

// TestReload changes the configuration of a running server and of a running client.
func TestReload(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	config := write(t, "agent.hcl", "client { raw_exec = true }\n")
	edit := func(path, text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	f := newAlone(t, "127.0.131.1", "-config", config, "-dc", "fra1")
	server := f.servers[0]
	logs := func(p *process, want string) {
		t.Helper()
		waittest.Eventually(f.t, p.name+" logs "+want, generous, func() error {
			if log := p.log.String(); !strings.Contains(log, want) {
				return fmt.Errorf("the log ends with:\n%s", tail(log, 10))
			}
			return nil
		})
	}
	f.says(0, "No changes", "agent", "reload")

	// This task can only be placed once the node has the meta key.
	picky := write(t, "picky.hcl", `task "picky" {
  driver  = "raw_exec"
  command = "/bin/sleep"
  args    = ["600"]
  constraint {
    attribute = "meta.rack"
    value     = "r7"
  }
}
`)
	f.does("task", "run", "-detach", picky)
	valid := fmt.Sprintf(`datacenter = "overridden"
log_level = "debug"
client {
  raw_exec = true
  meta     = { rack = "r7" }
  reserved { memory = 100 }
  device "dongle" { count = 2 }
  volume "data" { path = %q }
}
`, t.TempDir())
	memory := func() int64 { return onlyNode(f).Resources.Memory }
	before := memory()

	edit(config, valid+`nmae = "typo"`)
	f.says(1, config+":10:1: Unsupported argument", "agent", "reload")
	edit(config, valid+"server {\nbackup {}\n}")
	f.says(1, "run 'cube settings apply FILE'", "agent", "reload")

	edit(config, valid)
	f.says(0, "log_level: reloaded\nclient.meta: reloaded\nclient.reserved: reloaded\n"+
		"client.device: reloaded\nclient.volume: reloaded\n", "agent", "reload")
	f.comesToSay(generous, "", "task", "run", picky) // succeeds once the instance is running
	if n := onlyNode(f); memory() != before-100 || len(n.Devices) != 1 || n.Volume("data") == nil {
		t.Errorf("the node had %d MiB, and is now %+v", before, n)
	}
	f.does("task", "stop", "picky")
	if _, err := http.Get("https://" + server.bind + ":5556"); err == nil { // causes a debug message
		t.Error("the system trusts the cluster's certificate")
	}
	logs(server, "[DEBUG]")
	f.says(0, "client.volume", "audit", "-action", "agent.reload")

	token := regexp.MustCompile(`cube[_-][\w-]{20,}`).FindString(f.does("token", "create", "op", "-role", "operator"))
	request, _ := http.NewRequest(http.MethodPost, "http://"+server.bind+":5555/v1/agent/reload", nil)
	request.Header.Set("Authorization", "Bearer "+token)
	resp, err := http.DefaultClient.Do(request)
	if err != nil || resp.StatusCode != http.StatusForbidden {
		t.Fatalf("only administrators may reload: got %v, %v", resp, err)
	}
	resp.Body.Close()

	edit(config, "debug = true\nclient { raw_exec = true }")
	if err := server.cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	logs(server, "debug: needs a restart")
	f.says(0, "SIGHUP", "audit", "-action", "agent.reload")
	f.says(2, "debug: needs a restart", "agent", "reload")
	waittest.Eventually(f.t, "the volume is gone", generous, func() error {
		if n := onlyNode(f); len(n.Volumes) > 0 || memory() != before {
			return fmt.Errorf("the node is %+v", n)
		}
		return nil
	})

	// systemd selects the agent by its process ID. The address that the command is given belongs to the server.
	clientConfig := write(t, "client.hcl", "client {}\n")
	client := &process{name: "n2", bind: "127.0.131.2", dir: t.TempDir(), log: &lockedBuffer{},
		args: []string{"-join", server.bind, "-config", clientConfig}}
	client.start(t)
	f.clients = append(f.clients, client)
	waittest.Eventually(f.t, "both nodes are ready", generous, func() error { return f.nodesReady(2) })
	edit(clientConfig, `client { meta = { rack = "r9" } }`)
	f.says(0, "client.meta: reloaded", "agent", "reload", "-pid", fmt.Sprint(client.cmd.Process.Pid))
	f.comesToSay(generous, "r9", "node", "status", "n2", "-json")
	f.says(1, "is not a running agent", "agent", "reload", "-pid", fmt.Sprint(os.Getpid()))
}

func onlyNode(f *fleet) *api.NodeView {
	f.t.Helper()
	nodes, _, err := f.api(0).ListNodes(f.t.Context(), api.Query{})
	if err != nil || len(nodes) != 1 {
		f.t.Fatal(nodes, err)
	}
	node, _, err := f.api(0).Node(f.t.Context(), nodes[0].ID, api.Query{})
	if err != nil {
		f.t.Fatal(err)
	}
	return node
}
