package cubetest

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/fake"
	"cube/internal/model"
	"cube/internal/test/memnet"
)

// crowdedMachines is a cluster whose nodes have other programs on their ports.
type crowdedMachines struct {
	*Cluster
	mu    sync.Mutex  // guards the rest
	taken map[int]int // a port for each client; -1 makes the client hang
	asked int
}

type crowdedDriver struct {
	*fake.Driver
	c      *crowdedMachines
	client int
}

func (d crowdedDriver) FindConflicts(ctx context.Context, q model.ConflictQuery) (found []model.Conflict, _ error) {
	d.c.mu.Lock()
	d.c.asked++
	port := d.c.taken[d.client]
	d.c.mu.Unlock()
	if port < 0 {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	for i, p := range q.Ports {
		if p.Holds(port) {
			found = append(found, model.Conflict{Kind: model.ConflictPort, Index: i, Subject: fmt.Sprint(port),
				Holder: "old-web-1", Project: "old"})
		}
	}
	// Servers don't trust nodes.
	return append(found, model.Conflict{Kind: model.ConflictNoNetwork, Index: 99}), nil
}

func withCrowdedMachines(t *testing.T, clients int, test func(*crowdedMachines)) {
	memnet.Bubble(t, func(t *testing.T) {
		c := &crowdedMachines{Cluster: New(t, 1, clients), taken: map[int]int{}}
		for i, n := range c.Clients {
			n.check(n.Stop())
			n.cfg.Client.Drivers = func(o driver.Owner) ([]driver.Driver, error) {
				return []driver.Driver{crowdedDriver{n.Engine.Driver(o), c, i}}, nil
			}
			n.Start()
		}
		c.NodesReady(clients, time.Minute)
		test(c)
	})
}

// take gives a port to another program on each client, and returns how often the clients have been asked.
func (c *crowdedMachines) take(ports ...int) (asked int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for client, port := range ports {
		c.taken[client] = port
	}
	return c.asked
}

func publishing(job string, port int, lines ...string) string {
	lines = append(lines, fmt.Sprintf("port \"http\" {\nstatic = %d\npublic = true\ncheck = false\n}", port))
	return fmt.Sprintf("job %q {\ntogether = true\nauto_volumes = true\n%s}", job, fakeTask("web", lines...))
}

func (c *crowdedMachines) refuses(source, want string) {
	c.t.Helper()
	sub := api.Submission{Source: source, FileName: "shop.hcl"}
	_, planned := c.Up().PlanJobs(c.t.Context(), sub)
	_, submitted := c.Up().RegisterJobs(c.t.Context(), sub, api.WriteMeta{})
	for _, err := range []error{planned, submitted} {
		if api.CodeOf(err) != api.CodeConflict || !strings.Contains(err.Error(), want) ||
			!strings.HasPrefix(err.Error(), "shop.hcl:6:") {
			c.t.Fatalf("got %v, want %q", err, want)
		}
	}
}

func TestProjectIsRefusedATakenPort(t *testing.T) {
	withCrowdedMachines(t, 1, func(c *crowdedMachines) {
		c.take(8080)
		c.Submit(publishing("blog", 8081))
		c.Runs("blog", 1, time.Minute)
		c.refuses(publishing("shop", 5555), "Cube itself uses port 5555")
		c.refuses(publishing("shop", 8080), "container old-web-1. Publish another port, or run 'docker compose -p old stop'")
		c.refuses(publishing("shop", 8081), `job "blog". Publish another port, or run 'cube task stop blog'`)
		if _, _, err := c.Up().Job(c.t.Context(), "shop", api.Query{}); api.CodeOf(err) != api.CodeNotFound {
			c.t.Fatalf("the refused job was submitted: %v", err)
		}

		if _, err := c.Up().StopJob(c.t.Context(), "blog", api.StopRequest{}, api.WriteMeta{}); err != nil {
			c.t.Fatal(err)
		}
		c.Runs("blog", 0, time.Minute)
		c.Submit(publishing("shop", 8081))
		c.Runs("shop", 1, time.Minute)
	})
}

func TestProjectKeepsItsOwnPortWithoutAsking(t *testing.T) {
	withCrowdedMachines(t, 1, func(c *crowdedMachines) {
		c.Submit(publishing("shop", 8080))
		c.Runs("shop", 1, time.Minute)
		before := c.take(8080)
		c.Submit(publishing("shop", 8080, `env = { A = "b" }`))
		c.Submit(strings.Replace(publishing("shop", 8080), "public = true", `address = "127.0.0.1"`, 1))
		if asked := c.take() - before; asked != 0 {
			c.t.Errorf("the node was asked %d times", asked)
		}
	})
}

func TestProjectNeedsOnlyOneNodeWithItsPort(t *testing.T) {
	withCrowdedMachines(t, 2, func(c *crowdedMachines) {
		c.take(8080, 8080)
		c.refuses(publishing("shop", 8080), "none of 2 nodes can run the job: port 8080")

		c.take(8080, -1)
		warnings := c.Submit(publishing("shop", 8080)).Warnings
		if len(warnings) != 1 || !strings.Contains(warnings[0].Line(), "fails if it is placed there") {
			c.t.Errorf("the warnings are %+v", warnings)
		}
		if at := warnings[0].InFile; at == nil || warnings[0].Summary != at.Position()+": "+at.Message {
			c.t.Errorf("the warning %q has the parts %+v", warnings[0].Summary, at)
		}

		// The job stays on its node, so it doesn't help that the other one has the port.
		c.Runs("shop", 1, time.Minute)
		if c.Clients[0].Instances() > 0 {
			c.take(9090, 0)
		} else {
			c.take(0, 9090)
		}
		c.refuses(publishing("shop", 9090), "port 9090")
	})
}

func TestTenantDoesNotLearnWhoHasAPort(t *testing.T) {
	withCrowdedMachines(t, 1, func(c *crowdedMachines) {
		c.Submit(publishing("blog", 8081))
		c.Runs("blog", 1, time.Minute)
		_, err := c.WithRole(api.RoleOperator, "team").PlanJobs(c.t.Context(),
			api.Submission{Source: publishing("shop", 8081), Namespace: "team"})
		if err == nil || !strings.HasSuffix(err.Error(), "a job in another namespace. Publish another port") {
			c.t.Errorf("got %v", err)
		}
	})
}
