package cubetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/client/driver"
	"cube/client/driver/fake"
	"cube/internal/model"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

const (
	privateImage = `image = "registry.example.com/shop:1"`
	deniedNode   = "Node cannot pull from registry.example.com"
)

// privateRegistry is a cluster whose nodes need a login for each image that has the registry's name.
type privateRegistry struct {
	*Cluster

	mu       sync.Mutex
	loggedIn map[string]bool // by node name
	down     bool
	lookups  int
	pulls    []string // the node of each instance's first pull
}

type privateDriver struct {
	*fake.Driver
	registry *privateRegistry
	node     string
}

// withPrivateRegistry starts a cluster without logins.
func withPrivateRegistry(t *testing.T, nodes int, test func(c *privateRegistry)) {
	memnet.Bubble(t, func(t *testing.T) {
		c := &privateRegistry{Cluster: New(t, 1, nodes), loggedIn: map[string]bool{}}
		for _, n := range c.Clients {
			c.connect(n)
		}
		c.NodesReady(nodes, time.Minute)
		test(c)
	})
}

func (c *privateRegistry) connect(n *Agent) {
	n.check(n.Stop())
	n.cfg.Client.Drivers = func(o driver.Owner) ([]driver.Driver, error) {
		return []driver.Driver{privateDriver{n.Engine.Driver(o), c, n.Name}}, nil
	}
	n.Start()
}

func (c *privateRegistry) locked(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
}

// logIn gives exactly these nodes a login.
func (c *privateRegistry) logIn(nodes ...*Agent) {
	c.locked(func() {
		clear(c.loggedIn)
		for _, n := range nodes {
			c.loggedIn[n.Name] = true
		}
	})
}

func (c *privateRegistry) requests() (lookups int, pulls []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lookups, slices.Clone(c.pulls)
}

// answer returns the registry's error. The caller must hold mu.
func (d privateDriver) answer() error {
	if d.registry.down {
		return &driver.StartError{Failure: model.FailureStart, Err: errRegistryDown}
	}
	if d.registry.loggedIn[d.node] {
		return nil
	}
	return &driver.StartError{Failure: model.FailureImageDenied, Permanent: true, Err: errors.New("access denied"),
		LogIn: reason.LogIn.New("registry.example.com", d.node)}
}

func (d privateDriver) Start(ctx context.Context, c *driver.Config,
	progress driver.Progress) (h driver.Handle, at time.Time, err error) {
	if strings.HasPrefix(c.Image, "registry.example.com") {
		d.registry.locked(func() {
			if c.Key.Restarts == 0 && c.Key.Of == 0 {
				d.registry.pulls = append(d.registry.pulls, d.node)
			}
			err = d.answer()
		})
	}
	if err != nil {
		return h, at, err
	}
	if slices.Contains(c.Args, "migrate") {
		c = new(*c)
		c.Options = map[string]any{"run_for": "1s"}
	}
	return d.Driver.Start(ctx, c, progress)
}

func (d privateDriver) ResolveTag(context.Context, model.TagQuery, bool) (digest string, err error) {
	d.registry.locked(func() {
		d.registry.lookups++
		err = d.answer()
	})
	return registryDigestOf(1), err
}

func (privateDriver) ImageCopies(context.Context, model.JobImage) ([]model.ImageCopy, error) {
	return nil, nil
}

// avoiding makes the scheduler try the node last.
func avoiding(n *Agent) string {
	return fmt.Sprintf("affinity {\nattribute = \"node.name\"\nvalue = %q\nweight = -100\n}", n.Name)
}

func (c *privateRegistry) runsOn(job string, instances int, n *Agent, within time.Duration) {
	c.t.Helper()
	for _, a := range c.Runs(job, instances, within) {
		if a.NodeName != n.Name {
			c.t.Fatalf("an instance of %s runs on %s, want %s", job, a.NodeName, n.Name)
		}
	}
}

func (c *privateRegistry) deploys(source string) {
	c.t.Helper()
	job := c.Submit(source).Jobs[0]
	c.Eventually("the deployment", time.Minute, func(ctx context.Context) error {
		status, _, err := c.Up().Job(ctx, job.Name, api.Query{})
		if err != nil {
			return err
		}
		if d := status.Deployment; d == nil || d.Version != job.Version || d.Status != api.DeploymentSuccessful {
			return fmt.Errorf("got %+v", d)
		}
		return nil
	})
}

// triedEachOnce fails if an instance has come back to a node.
func (c *privateRegistry) triedEachOnce(nodes int) (last string) {
	c.t.Helper()
	_, pulls := c.requests()
	if len(pulls) != nodes || len(slices.Compact(slices.Sorted(slices.Values(pulls)))) != nodes {
		c.t.Fatalf("the image was pulled on %v, want once on each of %d nodes", pulls, nodes)
	}
	return pulls[nodes-1]
}

func TestDeniedNodeHandsOver(t *testing.T) {
	const noAttempts = "restart {\nattempts = 0\nmode = \"fail\"\n}\nreschedule { attempts = 0 }"
	for name, source := range map[string]func(avoid string) string{
		"no attempts": func(avoid string) string { return fakeTask("shop", privateImage, avoid, noAttempts) },
		"release step": func(avoid string) string {
			return fakeTask("shop", privateImage, avoid, `release { args = ["migrate"] }`)
		},
		"prestart hook": func(avoid string) string {
			return fakeTask("shop", privateImage, avoid, noAttempts, `prestart "prepare" { args = ["migrate"] }`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withPrivateRegistry(t, 3, func(c *privateRegistry) {
				good := c.Clients[0]
				c.logIn(good)
				c.deploys(source(avoiding(good)))
				c.runsOn("shop", 1, good, time.Second)
			})
		})
	}
}

func TestPrivateImageSurvivesFailover(t *testing.T) {
	for _, together := range []bool{false, true} {
		withPrivateRegistry(t, 3, func(c *privateRegistry) {
			good, dying := c.Clients[0], c.Clients[1]
			c.logIn(good, dying)
			job := func(version string) string {
				return fmt.Sprintf("job \"shop\" {\ntogether = %t\n%s%s}", together, fakeTask("cache", avoiding(good)),
					fakeTask("web", privateImage, avoiding(good), `depends_on "cache" {}`, "env = { V = "+version+" }"))
			}
			c.deploys(job("1"))
			c.deploys(job("2"))
			if dying.Instances() == 0 {
				c.t.Fatal("nothing runs on the node that is about to die")
			}
			dying.powerOff()
			c.Eventually("the failover", 30*time.Second, func(context.Context) error {
				if good.Instances() == 0 || good.Instances()+c.Clients[2].Instances() != 2 {
					return errors.New("the instances are not running")
				}
				return nil
			})
		})
	}
}

func TestDrainAvoidsDeniedNode(t *testing.T) {
	withPrivateRegistry(t, 3, func(c *privateRegistry) {
		good, leaving := c.Clients[0], c.Clients[1]
		c.logIn(good, leaving)
		c.deploys(fakeTask("shop", privateImage, avoiding(good)))
		c.drainForReboot(leaving)
		c.runsOn("shop", 1, good, time.Minute)
	})
}

// More nodes are denied than a slot normally keeps instances.
func TestLoginHealsInstanceThatAllNodesAreDenied(t *testing.T) {
	tier.Slow(t)
	for _, whereItSays := range []bool{true, false} {
		withPrivateRegistry(t, 6, func(c *privateRegistry) {
			c.Submit(fakeTask("shop", privateImage))
			time.Sleep(10 * time.Minute)
			last := c.triedEachOnce(6)
			advice := "run 'docker login registry.example.com' on " + last
			c.hasProblem(c.Leader(), "cannot pull the image")
			status, _, _ := c.Up().ClusterStatus(c.t.Context(), api.Query{})
			if !strings.Contains(fmt.Sprint(status.Problems), "Check the image's name. If it is right, "+advice) {
				t.Errorf("the problems lack %q: %v", advice, status.Problems)
			}
			job, _, _ := c.Up().Job(c.t.Context(), "shop", api.Query{})
			if d := job.Deployment; d.Status != api.DeploymentFailed || !strings.Contains(fmt.Sprint(d), advice) {
				t.Errorf("got deployment %+v, want one that has failed with %q", d, advice)
			}

			i := slices.IndexFunc(c.Clients, func(n *Agent) bool { return (n.Name == last) == whereItSays })
			c.logIn(c.Clients[i])
			c.runsOn("shop", 1, c.Clients[i], 70*time.Second)
		})
	}
}

func TestLoginHealsBatchJobOnOneMachine(t *testing.T) {
	withPrivateRegistry(t, 1, func(c *privateRegistry) {
		c.Submit(fakeTask("report", privateImage, `type = "batch"`))
		time.Sleep(30 * time.Minute)
		c.logIn(c.Clients[0])
		c.Runs("report", 1, 25*time.Second)
		c.triedEachOnce(1)
	})
}

func TestReleaseStepFailsIfAllNodesAreDenied(t *testing.T) {
	withPrivateRegistry(t, 2, func(c *privateRegistry) {
		c.Submit(fakeTask("shop", privateImage, `release { args = ["migrate"] }`))
		c.Eventually("the failure", 30*time.Second, func(ctx context.Context) error {
			job, _, err := c.Up().Job(ctx, "shop", api.Query{})
			if err != nil || !strings.Contains(fmt.Sprint(job.Deployment), "docker login") {
				return fmt.Errorf("got %+v, %v", job.Deployment, err)
			}
			return nil
		})
		c.triedEachOnce(2)
	})
}

func TestDenialIsAProblemBeforehand(t *testing.T) {
	tier.Slow(t)
	withPrivateRegistry(t, 3, func(c *privateRegistry) {
		chat := c.onCall()
		home, forgotten, excluded := c.Clients[0], c.Clients[1], c.Clients[2]
		c.logIn(home)
		// The volume ties the instance to its node, but a recovery would use another.
		c.deploys(fakeTask("db", privateImage, writesToVolume, avoiding(forgotten),
			fmt.Sprintf("constraint {\nattribute = \"node.name\"\noperator = \"!=\"\nvalue = %q\n}", excluded.Name)))
		c.listsProblems(10*time.Second, "image-denied "+forgotten.Name)
		text := chat.accepts("ops", 2*time.Minute, "Warning: "+forgotten.Name+": "+deniedNode)[0].Text
		if want := "'docker login registry.example.com' on " + forgotten.Name; !strings.Contains(text, want) {
			t.Errorf("the message lacks %q:\n%s", want, text)
		}
		c.triedEachOnce(1)

		// A registry that doesn't answer neither ends a denial, nor is one.
		c.locked(func() { c.down = true })
		added := c.AddLocalClient()
		c.connect(added)
		time.Sleep(3 * time.Minute)
		c.listsProblems(time.Second, "image-denied "+forgotten.Name)

		c.logIn(home, forgotten)
		c.locked(func() { c.down = false })
		c.listsProblems(5*time.Minute, "image-denied "+added.Name)
		c.logIn(home, forgotten, added)
		c.listsProblems(70 * time.Second)

		before, _ := c.requests()
		time.Sleep(30 * time.Minute)
		if after, _ := c.requests(); after != before {
			t.Errorf("an idle cluster has made %d requests", after-before)
		}
	})
}

func TestDeniedPullRevealsExpiredLogin(t *testing.T) {
	withPrivateRegistry(t, 2, func(c *privateRegistry) {
		good, expired := c.Clients[0], c.Clients[1]
		c.logIn(good, expired)
		c.deploys(fakeTask("shop", privateImage, avoiding(good)))
		c.logIn(good)
		c.crashTask("shop", "shop")
		c.listsProblems(90*time.Second, "image-denied "+expired.Name)
		c.runsOn("shop", 1, good, time.Second)

		// The doctor doesn't wait for the next check.
		c.logIn(good, expired)
		report, err := c.Up().Diagnose(c.t.Context(), api.DoctorRequest{})
		if err != nil || strings.Contains(fmt.Sprint(report), deniedNode) {
			t.Errorf("got %v, %v", report, err)
		}
	})
}

func TestImageChecksAreLimited(t *testing.T) {
	tier.Slow(t)
	withPrivateRegistry(t, 3, func(c *privateRegistry) {
		const images = 40
		c.logIn(c.Clients[0], c.Clients[1])
		var source string
		for i := range images {
			image := fmt.Sprintf(`image = "registry.example.com/app%d:1@%s"`, i, registryDigestOf(1))
			source += fakeTask(fmt.Sprint("app", i), image, "count = 0")
		}
		c.Submit(source)
		time.Sleep(time.Minute)
		if lookups, _ := c.requests(); lookups > 32+30 {
			t.Errorf("%d requests in the first minute", lookups)
		}
		c.listsProblems(5*time.Minute, "image-denied "+c.Clients[2].Name) // One login is missing, so it is one problem.
	})
}
