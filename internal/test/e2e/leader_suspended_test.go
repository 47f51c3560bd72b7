//go:build integration

package e2e

import (
	"context"
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

// TestLeaderSuspended suspends the leader, simulating heavy swapping or a paused VM. The others must elect a new leader
// in seconds. When the old one resumes, it still believes that it is the leader. It must become a follower and answer
// the requests it has received. Nothing may be lost or done twice.
func TestLeaderSuspended(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newFleet(t)
	job := func(name string, count int) string {
		return write(t, name+".hcl", fmt.Sprintf("task %q {\n  count = %d\n  image = %q\n  port \"http\" {}\n  "+
			"resources {\n    cpu = 0.02\n    memory = 16\n  }\n}\n", name, count, helloimage.Tag))
	}
	f.does("task", "run", job("web", 4))
	before := f.agree("web", 4, 100*time.Second)

	still := f.leader()
	// Ask the suspended server last.
	f.servers = append(slices.DeleteFunc(slices.Clone(f.servers), func(s *process) bool { return s == still }), still)
	if err := still.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	nodes := []string{}
	for _, c := range f.clients {
		nodes = append(nodes, c.name)
	}
	word := func(n int) string { return fmt.Sprintf("write %d while a leader is suspended", n) }
	acknowledged, timeout := 0, 3*time.Second
	put := func() error {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		_, err := f.up().SetNodeEligibility(ctx, nodes[acknowledged%len(nodes)],
			api.EligibilityRequest{Eligible: true, Reason: word(acknowledged)}, api.WriteMeta{})
		if err == nil {
			acknowledged++
		}
		return err
	}
	waittest.Eventually(f.t, "another server accepts a write", 50*time.Second, put)
	timeout = patience // from now on, no write is forwarded to the suspended server
	if leader := f.leader(); leader == still {
		t.Error("the suspended server is still the leader")
	}
	waittest.Eventually(f.t, "all nodes are connected to running servers", generous,
		func() error { return f.nodesReady(3) })
	for range 2 * len(nodes) {
		if err := put(); err != nil {
			t.Fatalf("write %d: %v", acknowledged, err)
		}
	}
	for _, name := range nodes {
		if _, err := f.up().SetNodeEligibility(t.Context(), name,
			api.EligibilityRequest{Eligible: true, Reason: "the last word"}, api.WriteMeta{}); err != nil {
			t.Fatal(err)
		}
	}
	// Send this request late, because the command only waits 20 seconds for a response.
	asked := make(chan string, 1) // a request to the suspended server
	go func() {
		code, out := run(t, "http://"+still.bind+":5555", "task", "run", job("late", 1))
		asked <- fmt.Sprintf("%d\n%s", code, out)
	}()
	f.does("task", "run", "-detach", job("web", 6))
	f.agreeOn(map[string]int{"web": 6}, 100*time.Second)

	if err := still.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	waittest.Eventually(f.t, "it is a follower and a voter", generous, func() error {
		leader, err := f.api(len(f.servers) - 1).Leader(t.Context())
		if err != nil || leader.Name == still.name {
			return fmt.Errorf("it considers %+v the leader, %v", leader, err)
		}
		return f.voters()
	})
	select {
	case out := <-asked:
		if out[0] != '0' {
			t.Errorf("the request to the suspended server failed: %s", out)
		}
	case <-time.After(2 * patience):
		t.Fatal("the request to the suspended server got no response")
	}
	f.agreeOn(map[string]int{"web": 6, "late": 1}, 100*time.Second)
	after := f.running()
	if shared(before, after) != len(before) {
		t.Errorf("the instances changed from %v to %v", before, after)
	}
	waittest.Eventually(f.t, "it has caught up", 100*time.Second, func() error {
		own := f.api(len(f.servers) - 1)
		all, _, err := own.ListNodes(t.Context(), api.Query{Stale: true})
		if err != nil {
			return err
		}
		for _, n := range all {
			// The first write may have timed out on its way to the suspended server, and taken effect later.
			late := n.Name == nodes[0] && n.EligibilityReason == word(0)
			if n.Ineligible || (n.EligibilityReason != "the last word" && !late) {
				return fmt.Errorf("node %s: ineligible %v, %q", n.Name, n.Ineligible, n.EligibilityReason)
			}
		}
		versions, _, err := own.JobVersions(t.Context(), "late", api.Query{Stale: true})
		if err != nil || len(versions) != 1 {
			return fmt.Errorf("job late has %d versions, %v", len(versions), err)
		}
		return nil
	})
}

// agreeOn waits until exactly the given numbers of instances are running, according to both the servers and Docker.
func (f *fleet) agreeOn(want map[string]int, within time.Duration) {
	f.t.Helper()
	waittest.Eventually(f.t, fmt.Sprintf("docker and the servers agree on %v", want), within, func() error {
		var known, seen []string
		for job, count := range want {
			allocs, _, err := f.up().JobAllocations(f.t.Context(), job, api.Query{})
			if err != nil {
				return err
			}
			ran := 0
			for _, a := range allocs {
				if a.Phase == api.PhaseRunning && a.Desired == api.DesiredRun {
					known = append(known, a.ID)
					ran++
				}
			}
			if ran != count {
				return fmt.Errorf("%d instances of %s are running", ran, job)
			}
		}
		for _, c := range f.running() {
			seen = append(seen, c.Alloc)
		}
		slices.Sort(known)
		slices.Sort(seen)
		if !slices.Equal(known, seen) {
			return fmt.Errorf("Docker is running %v, but the servers expect %v", seen, known)
		}
		return nil
	})
}
