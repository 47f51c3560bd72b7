//go:build long

package rest

import (
	"context"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/api"
)

func TestFailover(t *testing.T) {
	network := newNetwork()
	addresses := []string{network + "1", network + "2", network + "3"}
	servers := map[string]*os.Process{}
	for i, address := range addresses {
		agent := startAgent("-server", "-name", "s"+string(rune('1'+i)), "-bind", address, "-data-dir", t.TempDir(),
			"-bootstrap-expect", "3", "-join", addresses[0])
		defer agent.Wait()
		defer agent.Process.Kill()
		servers[address] = agent.Process
	}
	token := adminToken(addresses[0])
	all := strings.Join(addresses, ",")
	job := script("work", "true")
	job.Type = api.JobBatch
	job.Parameterized = &api.Parameterized{}
	submit(t, must(Connect(all, token)), job)

	var c *Client
	for i, fault := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGKILL} {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		for _, address := range addresses {
			status(t, must(Connect(address, token)), "work")
		}
		leader, _, _ := strings.Cut(must(must(Connect(all, token)).Leader(ctx)).Address, ":")
		c = must(Connect(leader+","+all, token))
		status(t, c, "work") // The client now has a connection to the leader.
		servers[leader].Signal(fault)
		start := time.Now()
		if _, err := c.DispatchJob(ctx, "work", api.DispatchRequest{}, api.WriteMeta{}); err != nil {
			t.Fatalf("the leader was %s: %v", fault, err)
		}
		t.Logf("the leader was %s, and the write took %s", fault, time.Since(start))
		servers[leader].Signal(syscall.SIGCONT)
		if jobs, _, err := c.ListJobs(ctx, api.Query{}); len(jobs) != i+2 {
			t.Fatalf("got %d jobs and %v, want %d", len(jobs), err, i+2)
		}
	}

	t.Log("a server without a leader is left")
	transport := c.http.Transport.(bearerTransport).next.(*failoverTransport)
	current := transport.list.preferred.Load()
	for address, process := range servers {
		if address+":5556" != transport.list.servers[current].address {
			process.Kill()
		}
	}
	c.retries = false
	_, err := c.StopJob(t.Context(), "work", api.StopRequest{}, api.WriteMeta{})
	if err == nil || transport.list.preferred.Load() == current {
		t.Errorf("the client stays after %v", err)
	}
}
