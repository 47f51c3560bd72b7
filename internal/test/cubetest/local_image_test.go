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

// localImages is a cluster with two nodes, each of which has its own image under every tag.
type localImages struct {
	*Cluster
	pins     sync.Map // what a node has, by its name: a local pin or a digest
	registry sync.Map // digests by tag
}

type localImageDriver struct {
	*fake.Driver
	images *localImages
	node   string
}

func (localImageDriver) ImageCopies(context.Context, model.JobImage) ([]model.ImageCopy, error) {
	return nil, nil
}

func (d localImageDriver) PinLocalImage(context.Context, *driver.Config, model.LocalImageQuery) (string, error) {
	pin, _ := d.images.pins.LoadOrStore(d.node, "")
	return pin.(string), nil
}

func (d localImageDriver) ResolveTag(_ context.Context, q model.TagQuery, _ bool) (string, error) {
	digest, _ := d.images.registry.LoadOrStore(q.Image, "")
	return digest.(string), nil
}

func withLocalImages(t *testing.T, test func(c *localImages, first, second *Agent)) {
	memnet.Bubble(t, func(t *testing.T) {
		c := &localImages{Cluster: New(t, 1, 2)}
		for _, n := range c.Clients {
			n.check(n.Stop())
			n.cfg.Client.Drivers = func(o driver.Owner) ([]driver.Driver, error) {
				return []driver.Driver{localImageDriver{n.Engine.Driver(o), c, n.Name}}, nil
			}
			n.Start()
		}
		c.NodesReady(2, time.Minute)
		test(c, c.Clients[0], c.Clients[1])
	})
}

// pinned submits job db, checks the pin or digest that it gets, and returns the warnings.
func (c *localImages) pinned(source string, pull api.PullPolicy, want string) (warnings string) {
	c.t.Helper()
	r, err := c.Up().RegisterJobs(c.t.Context(), api.Submission{Source: source, Pull: pull}, api.WriteMeta{})
	if err != nil {
		c.t.Fatal(err)
	}
	status, _, err := c.Up().Job(c.t.Context(), "db", api.Query{})
	if err != nil {
		c.t.Fatal(err)
	}
	if _, got := api.SplitPin(status.Job.Tasks[0].Image); got != want {
		c.t.Fatalf("got pin %q, want %q", got, want)
	}
	time.Sleep(time.Minute)
	return fmt.Sprint(r.Warnings)
}

func (c *localImages) warns(warnings, want string) {
	c.t.Helper()
	if !strings.Contains(warnings, want) || (want == "" && strings.Contains(warnings, "image ")) {
		c.t.Errorf("got warnings %s, want %q", warnings, want)
	}
}

func localPinOf(n int) string { return fmt.Sprintf("local:%012d", n) }

func registryDigestOf(n int) string { return fmt.Sprintf("sha256:%064d", n) }

func constrainedTo(n *Agent) string {
	return fmt.Sprintf("constraint {\nattribute = \"node.name\"\nvalue = %q\n}", n.Name)
}

func TestProjectFollowsItsNodesImage(t *testing.T) {
	withLocalImages(t, func(c *localImages, first, second *Agent) {
		project := dbProjectOf("mine", `pull = "missing"`, outerVolume, constrainedTo(second))
		c.pins.Store(second.Name, localPinOf(1))
		c.pinned(project, api.PullDefault, localPinOf(1))

		// Only the job's own node counts, and the data is no reason to wait.
		c.pins.Store(first.Name, localPinOf(9))
		c.warns(c.pinned(project, api.PullDefault, localPinOf(1)), "")
		c.pins.Store(second.Name, localPinOf(2))
		c.pinned(project, api.PullNone, localPinOf(1))
		c.pinned(project, api.PullDefault, localPinOf(2))

		// A stranger's image with the same name replaces nothing, even once the node's tag is gone.
		c.registry.Store("mine", registryDigestOf(1))
		c.warns(c.pinned(project, api.PullAll, localPinOf(2)), "so it was not pulled")
		c.pins.Store(second.Name, "")
		c.warns(c.pinned(project, api.PullDefault, localPinOf(2)), "has no image with that name")

		second.Crash()
		time.Sleep(2 * time.Minute)
		c.warns(c.pinned(project, api.PullDefault, localPinOf(2)), "cannot check whether image mine was rebuilt")
	})
}

func TestProjectStartsWhereItsImageIs(t *testing.T) {
	for owner := range 2 {
		withLocalImages(t, func(c *localImages, _, _ *Agent) {
			project, node := dbProjectOf("mine", `pull = "missing"`), c.Clients[owner].Name
			c.pins.Store(node, localPinOf(1))
			c.Submit(project)
			if got := c.Runs("db", 1, time.Minute)[0].NodeName; got != node {
				c.t.Errorf("it runs on %s, want %s", got, node)
			}
			if c.Submit(project).Jobs[0].Changed {
				c.t.Error("the second run is a change")
			}
		})
	}
}

func TestTaskFileHasNoLocalPin(t *testing.T) {
	withLocalImages(t, func(c *localImages, first, _ *Agent) {
		c.pins.Store(first.Name, localPinOf(1))
		c.pinned(dbProjectOf("mine", `pull = "missing"`), api.PullDefault, localPinOf(1))
		c.pinned(dbTaskOf("mine", `pull = "missing"`), api.PullDefault, "")
	})
}

func TestProjectSaysThatANewerImageWaits(t *testing.T) {
	withLocalImages(t, func(c *localImages, first, _ *Agent) {
		project := dbProjectOf("db:1", `pull = "missing"`, constrainedTo(first))
		c.registry.Store("db:1", registryDigestOf(1))
		c.pins.Store(first.Name, registryDigestOf(1))
		c.pinned(project, api.PullDefault, registryDigestOf(1))

		// As with Compose, the registry isn't asked until somebody pulls.
		c.registry.Store("db:1", registryDigestOf(2))
		c.warns(c.pinned(project, api.PullDefault, registryDigestOf(1)), "")
		c.pins.Store(first.Name, registryDigestOf(2))
		c.warns(c.pinned(project, api.PullDefault, registryDigestOf(1)), "a newer image exists for db:1")

		// Cube pulls by digest, so the node's tag stays behind.
		c.registry.Store("db:1", registryDigestOf(3))
		c.pinned(project, api.PullAll, registryDigestOf(3))
		c.warns(c.pinned(project, api.PullDefault, registryDigestOf(3)), "")

		c.pins.Store(first.Name, localPinOf(1))
		c.pinned(project, api.PullDefault, localPinOf(1))
	})
}

func TestPullNeverNeedsTheImage(t *testing.T) {
	withLocalImages(t, func(c *localImages, first, second *Agent) {
		project := dbProjectOf("mine", `pull = "never"`, constrainedTo(second))
		refused := func(want string) {
			c.t.Helper()
			_, err := c.Up().RegisterJobs(c.t.Context(), api.Submission{Source: project}, api.WriteMeta{})
			if err == nil || !strings.Contains(err.Error(), want) {
				c.t.Fatalf("got %v, want %q", err, want)
			}
		}
		c.registry.Store("mine", registryDigestOf(1))
		refused("image mine is not on any node: build or load it")
		c.pins.Store(second.Name, localPinOf(1))
		c.pinned(project, api.PullAll, localPinOf(1))
		c.pins.Store(first.Name, localPinOf(1))
		c.pins.Store(second.Name, "")
		refused("image mine is not on " + second.Name)
	})
}
