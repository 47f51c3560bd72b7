//go:build integration

package e2e

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cube/internal/test/waittest"
)

// site is a cluster of separate machines: the server s1 at 10.77.0.100, and the nodes n1, n2, ... at 10.77.0.1, .2, ...
// Each node has its own Docker engine, so the methods of fleet that list containers don't apply.
type site struct {
	*fleet
	router *machine
}

// newSite starts a server and one node for each list of agent flags, and waits until the nodes are ready.
func newSite(t *testing.T, router *machine, serverFlags []string, nodeFlags ...[]string) *site {
	t.Helper()
	s := &site{fleet: &fleet{t: t}, router: router}
	dir := t.TempDir()
	agent := func(name string, number int, flags []string) *process {
		host := router.attach(t, name, number)
		return &process{name: name, host: host, bind: host.ip, dir: filepath.Join(dir, name), log: &lockedBuffer{},
			args: slices.Clone(flags)}
	}
	server := agent("s1", 100, append([]string{"-server"}, serverFlags...))
	s.servers = []*process{server}
	server.start(t)
	var engineLogs []*lockedBuffer
	for i, flags := range nodeFlags {
		node := agent(fmt.Sprint("n", i+1), i+1, flags)
		s.clients = append(s.clients, node)
		engineLogs = append(engineLogs, node.host.startDocker(t))
	}
	t.Cleanup(s.logFailure)
	s.learnID()
	for i, node := range s.clients {
		waittest.Eventually(s.t, "Docker is running on "+node.name, generous, func() error {
			if log := engineLogs[i].String(); !strings.Contains(log, "API listen on") {
				return fmt.Errorf("its log ends with:\n%s", tail(log, 10))
			}
			return nil
		})
		node.host.importHello(t)
		edge := fmt.Sprint("-edge=", slices.Contains(node.args, "-edge"))
		invitation := strings.TrimSpace(s.does("node", "invite", edge, "-t", "{{.Invitation}}"))
		node.args = append(node.args, "-client", "-join", server.bind, "-invite", invitation)
		node.start(t)
	}
	s.awaitNodes()
	return s
}

func (s *site) awaitNodes() {
	s.t.Helper()
	waittest.Eventually(s.t, "all nodes are ready", generous, func() error { return s.nodesReady(len(s.clients)) })
}

func (s *site) logFailure() {
	if s.t.Failed() {
		for _, p := range slices.Concat(s.servers, s.clients) {
			s.t.Logf("end of the log of %s:\n%s", p.name, tail(p.log.String(), 30))
		}
	}
}
