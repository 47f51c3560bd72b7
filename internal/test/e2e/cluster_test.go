//go:build integration

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/internal/protocol/identity"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

const spreadTask = `
task "web" {
  count = 6
  image = "%s"
  port "http" {}
  resources {
    cpu    = 0.05
    memory = 32
  }
  spread {
    attribute = "node.name"
    weight    = 100
  }
}
`

// TestMachineFailure runs a job with six instances through a series of failures.
func TestMachineFailure(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newFleet(t)
	file := write(t, "web.hcl", fmt.Sprintf(spreadTask, helloimage.Tag))
	f.does("task", "run", file)
	cs := f.agree("web", 6, 100*time.Second)
	if nodes := nodesOf(cs); len(nodes) < 2 {
		t.Errorf("all six instances run on %v, despite the spread", nodes)
	}

	f.leaderDies(cs)
	f.clientRestarts(cs)
	f.clientDiesForGood()
	f.serversAreAway()
	f.serverIsWiped()
	f.serverIsEmptied()

	f.does("task", "stop", "web")
	waittest.Eventually(f.t, "all containers have been removed", generous, func() error {
		if left := f.containers(); len(left) > 0 {
			return fmt.Errorf("%v", left)
		}
		return nil
	})
}

func nodesOf(cs []container) []string {
	var nodes []string
	for _, c := range cs {
		if !slices.Contains(nodes, c.Node) {
			nodes = append(nodes, c.Node)
		}
	}
	return nodes
}

// unchanged fails if any container was replaced or restarted.
func (f *fleet) unchanged(when string, before []container) {
	f.t.Helper()
	after := f.running()
	if !slices.Equal(before, after) {
		f.t.Errorf("%s: containers changed\nbefore %v\nafter  %v", when, before, after)
	}
}

// leaderDies kills the leader. Another server must accept a write, and no container may change.
func (f *fleet) leaderDies(cs []container) {
	f.t.Helper()
	leader := f.leader()
	nodes, _, err := f.up().ListNodes(f.t.Context(), api.Query{})
	if err != nil {
		f.t.Fatal(err)
	}
	leader.end(f.t, syscall.SIGKILL)
	waittest.Eventually(f.t, "a write is accepted after kill -9 of the leader", 30*time.Second, func() error {
		ctx, cancel := context.WithTimeout(f.t.Context(), 3*time.Second)
		defer cancel()
		_, err := f.up().SetNodeEligibility(ctx, nodes[0].ID, api.EligibilityRequest{Eligible: true}, api.WriteMeta{})
		return err
	})
	f.unchanged("after the leader was killed", cs)
	leader.start(f.t)
	waittest.Eventually(f.t, "the killed server is a voter again", generous, f.voters)
}

// clientRestarts kills and restarts a client. Its containers must keep running.
func (f *fleet) clientRestarts(cs []container) {
	f.t.Helper()
	c := f.clients[0]
	c.end(f.t, syscall.SIGKILL)
	c.start(f.t)
	waittest.Eventually(f.t, "the restarted client is ready", 150*time.Second, func() error { return f.nodesReady(3) })
	f.agree("web", 6, 100*time.Second)
	f.unchanged("after the client was restarted", cs)
}

// clientDiesForGood kills a client and removes its containers. Other nodes must replace them. When
// the client is back, its old instances must be cleaned up.
func (f *fleet) clientDiesForGood() {
	f.t.Helper()
	c := f.clients[1]
	id := f.nodeID(c.name)
	c.end(f.t, syscall.SIGKILL)
	lost := 0
	for _, x := range f.running() {
		if x.Node == id {
			docker(f.t, "rm", "-f", x.ID)
			lost++
		}
	}
	if lost == 0 {
		f.t.Fatalf("nothing was running on node %s", c.name)
	}
	cs := f.agree("web", 6, 150*time.Second)
	if slices.Contains(nodesOf(cs), id) {
		f.t.Errorf("instances are still running on node %s", c.name)
	}
	c.start(f.t)
	waittest.Eventually(f.t, "the killed client is ready again", generous, func() error { return f.nodesReady(3) })
	back := f.agree("web", 6, 100*time.Second)
	if !slices.Equal(cs, back) {
		f.t.Errorf("containers changed when the client came back\nbefore %v\nafter  %v", cs, back)
	}
}

// serversAreAway stops all servers for 20 seconds. The containers must keep running, and afterwards the cluster must
// work again.
func (f *fleet) serversAreAway() {
	f.t.Helper()
	before := f.running()
	for _, s := range f.servers {
		s.end(f.t, syscall.SIGKILL)
	}
	until := time.NewTimer(20 * time.Second)
	<-until.C
	f.unchanged("while the servers were down", before)
	for _, s := range f.servers {
		s.start(f.t)
	}
	f.leader()
	waittest.Eventually(f.t, "all nodes are ready again", generous, func() error { return f.nodesReady(3) })
	f.unchanged("after the servers came back", before)
	file := write(f.t, "web.hcl", strings.Replace(fmt.Sprintf(spreadTask, helloimage.Tag), "count = 6", "count = 7", 1))
	f.does("task", "run", file)
	after := f.agree("web", 7, 100*time.Second)
	for _, c := range before {
		if !slices.Contains(after, c) {
			f.t.Errorf("scaling up replaced %v", c)
		}
	}
}

// serverIsWiped deletes the data of a follower. It must join again as a new voter.
func (f *fleet) serverIsWiped() {
	f.t.Helper()
	s := f.follower()
	s.end(f.t, syscall.SIGKILL)
	if err := os.RemoveAll(s.dir); err != nil {
		f.t.Fatal(err)
	}
	s.start(f.t)
	waittest.Eventually(f.t, "the server is a voter again", generous, f.voters)
}

// serverIsEmptied truncates the raft.db of a follower. The server must not start, because it may have voted before.
func (f *fleet) serverIsEmptied() {
	f.t.Helper()
	s := f.follower()
	s.end(f.t, syscall.SIGTERM)
	db := filepath.Join(s.dir, "server", "raft.db")
	kept, err := os.ReadFile(db)
	if err != nil {
		f.t.Fatal(err)
	}
	if err := os.Truncate(db, 0); err != nil {
		f.t.Fatal(err)
	}
	s.start(f.t)
	select {
	case <-s.done:
	case <-time.After(patience):
		f.t.Fatal("server started despite an empty raft.db")
	}
	if s.err == nil || !strings.Contains(tail(s.log.String(), 3), "raft.db") {
		f.t.Errorf("exit with %v:\n%s", s.err, tail(s.log.String(), 3))
	}
	if err := os.WriteFile(db, kept, 0o600); err != nil {
		f.t.Fatal(err)
	}
	s.start(f.t)
	waittest.Eventually(f.t, "it is a voter again after raft.db was restored", generous, f.voters)
}

// follower returns a server that is not the leader.
func (f *fleet) follower() *process {
	f.t.Helper()
	leader := f.leader()
	for _, s := range f.servers {
		if s != leader {
			return s
		}
	}
	f.t.Fatal("there is only one server")
	return nil
}

// voters returns an error unless the voters are exactly the fleet's servers, with their current IDs, and gossip
// considers them alive.
func (f *fleet) voters() error {
	peers, err := f.up().RaftPeers(f.t.Context())
	if err != nil {
		return err
	}
	members, err := f.up().Members(f.t.Context())
	if err != nil {
		return err
	}
	for _, s := range f.servers {
		b, err := os.ReadFile(filepath.Join(s.dir, "server", identity.FileName))
		var saved struct{ ID string }
		if err == nil {
			err = json.Unmarshal(b, &saved)
		}
		if err != nil {
			return err
		}
		id := saved.ID
		votes := slices.ContainsFunc(peers, func(p api.RaftPeer) bool { return p.ID == id && p.Voter })
		lives := slices.ContainsFunc(members,
			func(m api.Member) bool { return m.ID == id && m.Status == api.MemberAlive })
		if !votes || !lives {
			return fmt.Errorf("%s (%s): voter %v, alive %v; peers %+v", s.name, id, votes, lives, peers)
		}
	}
	if len(peers) != len(f.servers) {
		return fmt.Errorf("%d peers, want %d: %+v", len(peers), len(f.servers), peers)
	}
	return nil
}

func (f *fleet) nodeID(name string) string {
	f.t.Helper()
	nodes, _, err := f.up().ListNodes(f.t.Context(), api.Query{})
	if err != nil {
		f.t.Fatal(err)
	}
	for _, n := range nodes {
		if n.Name == name {
			return n.ID
		}
	}
	f.t.Fatalf("no node named %s", name)
	return ""
}
