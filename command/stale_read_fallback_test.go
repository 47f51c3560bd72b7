package command

import (
	"context"
	"testing"
	"time"

	"github.com/posener/complete"

	"cube/api"
	"cube/command/cli"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

func TestCommandsWithoutLeader(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.New(t, 2, 1)
		c.NodesReady(1, time.Minute)
		u := user{newTerminal(t, c.Up()), c}
		u.runs(0, fakeTask("web"))
		u.comesToShow("2 of 2 voters healthy", "cluster", "status")
		defer u.after(0, func(other user) {
			other.runs(0, fakeTask("slow", `config { start_delay = "10s" }`), "-timeout=1h")
			other.shows("Servers unreachable, retrying: ", "Reconnected to the servers")
		})()
		u.idles(time.Second)
		c.Servers[1].Crash()
		u.idles(5 * time.Second)

		const stale = "Warning: the cluster has no leader. The data may be out of date"
		u.types(0, "status", "-verbose", "web")
		u.shows("Name        = web", "Recent events")
		u.complains(stale)
		u.types(0, "cluster", "status")
		u.shows("Cluster")
		u.complains(stale)
		u.types(1, "sim", "drain", "n1")
		u.shows("Not everything would fit")
		u.complains(stale)
		u.types(1, "sim", "-stale", "drain", "n1")
		u.cube(0, "node", "status", "n1", "-stale")
		u.cube(0, "task", "explain", "-evals", "-stale")
		u.complainsOnly("") // What was asked for needs no remark.

		u.takes(cli.WriteTimeout.Seconds(), 2*cli.WriteTimeout.Seconds(), func() { u.runs(1, fakeTask("api")) })
		u.complains("no leader", "cube server members")

		down := u.through(c.Servers[1].API())
		down.takes(0, 0.1, func() { down.runs(1, fakeTask("api")) })
		down.complains("Error running ")
		if got := cli.PredictJobs(down.meta).Predict(complete.Args{}); len(got) != 0 {
			t.Errorf("completed %q without an answer", got)
		}
		c.Servers[1].Return()
	})
}

func TestStatusWithUnreachableLeader(t *testing.T) {
	c := newSample()
	populated(c)
	read := func(ctx context.Context, name string, q api.Query) (*api.JobStatus, api.ReadMeta, error) {
		if !q.Stale {
			return nil, api.ReadMeta{}, api.Errorf(api.CodeUnavailable, "this server cannot reach the leader: timeout")
		}
		return c.Job(ctx, name, q)
	}
	p := newTerminal(t, onJob{c, read})
	p.cube(0, "status", "web")
	p.complains("Warning: this server cannot reach the leader: timeout. The data may be out of date")
}
