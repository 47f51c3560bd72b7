package cubetest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"cube/agent/config"
	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/ociarchive"
	"cube/internal/lib/ociarchive/archivetest"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// imageCluster is a cluster with one node. Tests download images with the credentials of that node's instances.
type imageCluster struct {
	*Cluster
	starts *sync.Map // the *driver.Config of each job's latest start
}

type recordingDriver struct {
	driver.Driver
	starts *sync.Map
}

func (d recordingDriver) Start(ctx context.Context, c *driver.Config,
	progress driver.Progress) (driver.Handle, time.Time, error) {
	d.starts.Store(c.Job, c)
	return d.Driver.Start(ctx, c, progress)
}

func newImageCluster(t *testing.T, servers int, configure ...func(*config.Server)) imageCluster {
	c, dir := imageCluster{newCluster(t), &sync.Map{}}, t.TempDir()
	for i := 1; i <= servers; i++ {
		a := c.agent(dir, fmt.Sprint("s", i), fmt.Sprint("10.0.0.", i))
		c.enableServer(a, servers)
		a.cfg.Server.ImageStoreSize = 1 << 20
		for _, f := range configure {
			f(&a.cfg.Server)
		}
		c.Servers = append(c.Servers, a)
	}
	n := c.agent(dir, "n1", "10.0.1.1")
	n.enableClient()
	n.cfg.Client.Drivers = func(owner driver.Owner) ([]driver.Driver, error) {
		return []driver.Driver{recordingDriver{n.Engine.Driver(owner), c.starts}}, nil
	}
	c.Clients = append(c.Clients, n)
	c.start()
	c.NodesReady(1, time.Minute)
	return c
}

func (c imageCluster) expect(err error, want string) {
	c.t.Helper()
	if !strings.Contains(fmt.Sprint(err), cmp.Or(want, "<nil>")) {
		c.t.Fatalf("got %v, want %q", err, want)
	}
}

func pushOf(namespace, tag string, i *archivetest.Image) api.ImagePush {
	return api.ImagePush{Namespace: namespace, Name: "web", Tag: tag, ImageManifest: i.ImageManifest}
}

func (c imageCluster) push(namespace, tag string, i *archivetest.Image) error {
	client, ctx, p := c.Up(), c.t.Context(), pushOf(namespace, tag, i)
	missing, err := client.BeginImagePush(ctx, p)
	for _, b := range missing {
		if err == nil {
			_, err = client.UploadBlob(ctx, namespace, b, bytes.NewReader(i.Content[b.Digest]))
		}
	}
	if err == nil {
		_, err = client.CommitImage(ctx, p, api.WriteMeta{})
	}
	return err
}

func imageTask(namespace, body string, built ...api.BuiltImage) api.Submission {
	return api.Submission{Namespace: namespace, FileName: "web.hcl", Built: built,
		Source: "task \"web\" {\n" + body + "\ndriver = \"fake\"\n}"}
}

func (c imageCluster) submit(s api.Submission) error {
	_, err := c.Up().RegisterJobs(c.t.Context(), s, api.WriteMeta{})
	return err
}

// source waits until the job has started with the given image, and returns that instance's access to images.
func (c imageCluster) source(job string, i *archivetest.Image) (source driver.ImageSource) {
	c.t.Helper()
	c.Eventually("the image is started", 2*time.Minute, func(context.Context) error {
		config, ok := c.starts.Load(job)
		if !ok || !strings.HasSuffix(config.(*driver.Config).Image, "@"+i.Digest()) {
			return errors.New("not yet")
		}
		source = config.(*driver.Config).ImageSource
		return nil
	})
	return source
}

func (c imageCluster) download(source driver.ImageSource, i *archivetest.Image) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Minute)
	defer cancel()
	m, err := source.Manifest(ctx, i.Digest())
	if err != nil {
		return err
	}
	return ociarchive.Write(io.Discard, "web:1", *m, 0, func(b api.Blob) (io.ReadCloser, error) {
		return source.OpenBlob(ctx, i.Digest(), b.Digest)
	})
}

func (a *Agent) blobFiles() []string {
	files, _ := filepath.Glob(filepath.Join(a.cfg.DataDir, "server", "images", "*", "*")) // the pattern is valid
	return files
}

func (c imageCluster) awaitFiles(want int, within time.Duration) {
	c.t.Helper()
	c.Eventually(fmt.Sprint(want, " blobs on each server"), within, func(context.Context) error {
		for _, s := range c.Servers {
			if got := len(s.blobFiles()); got != want {
				return fmt.Errorf("%s has %d", s.Name, got)
			}
		}
		return nil
	})
}

func TestImageSurvivesServerFailures(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newImageCluster(t, 3)
		image := archivetest.New(t, "base", "app")
		leader := c.Leader()
		var followers []*Agent
		for _, s := range c.Servers {
			if s != leader {
				followers = append(followers, s)
			}
		}

		// One follower is down and the other one can't write, so there is no majority.
		followers[0].Crash()
		obstacle := filepath.Join(followers[1].cfg.DataDir, "server", "images")
		c.expect(os.WriteFile(obstacle, nil, 0o600), "")
		c.expect(c.push("default", "1", image), "only 1 of 3 servers could store the image, but 2 are needed")
		c.expect(c.submit(imageTask("", `image = "cube.internal/web:1"`)), "not found")

		c.expect(os.Remove(obstacle), "")
		c.expect(c.push("default", "1", image), "")
		leader.Crash()
		followers[0].Return()
		c.Leader()
		c.Submit(imageTask("", `image = "cube.internal/web:1"`).Source)
		source := c.source("web", image)
		c.expect(c.download(source, image), "")
		leader.Return()
		c.awaitFiles(3, time.Minute)

		// Only one server, to which the node is not connected, keeps good copies.
		c.Net.Cut(leader.IP, c.Clients[0].IP)
		c.Net.Cut(c.Clients[0].IP, leader.IP)
		for _, s := range followers {
			for _, path := range s.blobFiles() {
				content, err := os.ReadFile(path)
				c.expect(err, "")
				content[0]++
				c.expect(os.WriteFile(path, content, 0o600), "")
			}
		}
		c.Eventually("the server has repaired its copies", time.Minute, func(context.Context) error {
			return c.download(source, image)
		})
		if !strings.Contains(followers[0].log.String()+followers[1].log.String(), "removing a corrupt image layer") {
			t.Error("the node never asked for a corrupt copy")
		}
	})
}

func TestAttackImageOfOtherNamespace(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newImageCluster(t, 1)
		ctx, w := t.Context(), api.WriteMeta{}
		private, own := archivetest.New(t, "private"), archivetest.New(t, "own")
		c.expect(c.push("shop", "1", private), "")
		c.expect(c.push("blog", "1", own), "")

		c.expect(c.submit(imageTask("blog", `image = "cube.internal/web@`+private.Digest()+`"`)),
			"not found in namespace blog")
		c.expect(c.submit(imageTask("blog", "build {}",
			api.BuiltImage{Job: "blog:web", Task: "web", Digest: private.Digest()})), "not found in namespace blog")
		c.expect(c.submit(imageTask("blog", `image = "cube.internal/${node.name}"`)), "runtime variables")
		if missing, err := c.Up().BeginImagePush(ctx, pushOf("blog", "2", private)); len(missing) != 2 {
			t.Errorf("the server reveals the blobs of another namespace: %v, %v", missing, err)
		}
		_, err := c.Up().CommitImage(ctx, pushOf("blog", "2", private), w)
		c.expect(err, "have not been uploaded")
		// The configuration names the private layer, but the manifest doesn't.
		c.expect(c.push("blog", "2", &archivetest.Image{Content: private.Content,
			ImageManifest: api.ImageManifest{Config: private.Config, Layers: own.Layers}}), "does not match")

		c.expect(c.submit(imageTask("blog", `image = "cube.internal/web:1"`)), "")
		source := c.source("blog:web", own)
		c.expect(c.download(source, own), "")
		unassigned := archivetest.New(t, "unassigned")
		c.expect(c.push("blog", "3", unassigned), "")
		for _, other := range []*archivetest.Image{private, unassigned} {
			_, otherImage := source.OpenBlob(ctx, other.Digest(), other.Layers[0].Digest)
			_, otherLayer := source.OpenBlob(ctx, own.Digest(), other.Layers[0].Digest)
			for _, err := range []error{c.download(source, other), otherImage, otherLayer} {
				c.expect(err, "its own instances")
				if code := api.CodeOf(err); code != api.CodeForbidden {
					t.Errorf("got code %q, want %q", code, api.CodeForbidden)
				}
			}
		}
	})
}

func TestImagePinningAndCleanup(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := newImageCluster(t, 1)
		client, ctx, w := c.Up(), t.Context(), api.WriteMeta{}
		base := strings.Repeat("x", 300<<10)
		v1, v2, unused := archivetest.New(t, base, "1"), archivetest.New(t, base, "2"), archivetest.New(t, base, "3")
		tagged := imageTask("", `image = "cube.internal/web"`)
		c.expect(c.submit(tagged), "web.hcl:2:9: image cube.internal/web:latest not found")
		c.expect(c.push("default", "latest", v1), "")
		c.expect(c.submit(tagged), "")
		c.source("web", v1)
		c.expect(c.push("default", "latest", v2), "")
		c.expect(c.submit(tagged), "")
		c.source("web", v2)
		time.Sleep(10 * time.Millisecond) // Only an image that is newer than the last submission waits for a job.
		c.expect(c.push("default", "", unused), "")

		foreign := archivetest.NewFor(t, "s390x", strings.Repeat("y", 100<<10))
		c.expect(c.push("default", "foreign", foreign), "")
		c.expect(c.submit(imageTask("", `image = "cube.internal/web:foreign"`)), "the image is for s390x, but no node")
		another := archivetest.New(t, strings.Repeat("z", 200<<10))
		c.expect(c.push("default", "another", another), "the image store is full")
		c.expect(c.push("default", "another", another), "web:foreign (101.7 KiB)")
		c.awaitFiles(9, 0)
		remove := func(image string) error {
			return client.DeleteImage(ctx, api.ImageRemoval{Namespace: "default", Image: image}, w)
		}
		c.expect(remove(api.ShortDigest(v1.Digest())), `in use by version 1 of job "web"`)
		c.expect(remove("web:foreign"), "")
		c.expect(c.push("default", "another", another), "")
		c.expect(remove("web:another"), "")

		time.Sleep(70 * time.Minute)
		c.awaitFiles(5, 0)
		_, err := client.RevertJob(ctx, "web", api.RevertRequest{To: "1"}, w)
		c.expect(err, "")
		c.expect(c.download(c.source("web", v1), v1), "")

		// A snapshot has the list of images, but not their layers.
		c.rebuildFrom(saveSnapshot(t, c.Cluster))
		c.NodesReady(1, time.Minute)
		if images, _, err := client.ListImages(ctx, api.Query{}); len(images) != 2 || !images[0].Incomplete {
			t.Errorf("after the restore: %v, %v", images, err)
		}
		c.expect(c.download(c.source("web", v1), v1), "push the image again")
		c.expect(c.push("default", "", v1), "")
		c.expect(c.download(c.source("web", v1), v1), "")
	})
}

// TestBuildBlockWithoutSource submits a file with a build block the way the web UI does.
func TestBuildBlockWithoutSource(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newImageCluster(t, 1)
		image := archivetest.New(t, "app")
		const unbuilt = `web.hcl:2:1: the image for task "web" must be built first`
		c.expect(c.submit(imageTask("", "build {}")), unbuilt)
		_, _, err := c.Up().Simulate(t.Context(),
			api.SimulationRequest{Changes: []api.Assumption{{Run: new(imageTask("", "build {}"))}}}, api.Query{})
		c.expect(err, "")

		c.expect(c.push("default", "", image), "")
		built := api.BuiltImage{Job: "web", Task: "web", Digest: image.Digest()}
		c.expect(c.submit(imageTask("", "build {}", built)), "")
		if plan, err := c.Up().PlanJobs(t.Context(), imageTask("", "build {}")); err != nil || plan.Changes() {
			t.Errorf("the same file: %+v, %v", plan, err)
		}
		c.expect(c.submit(imageTask("", "build {}\ncount = 2")), "")
		c.Runs("web", 2, time.Minute)
		c.source("web", image)
		c.expect(c.submit(imageTask("", `build { target = "debug" }`)), unbuilt)
	})
}

func TestImagesAreFilteredByPrefix(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newImageCluster(t, 1)
		c.expect(c.push("default", "1", archivetest.New(t, "app")), "")
		for prefix, want := range map[string]int{"we": 1, "db": 0} {
			if images, _, err := c.Up().ListImages(t.Context(), api.Query{Prefix: prefix}); len(images) != want {
				t.Errorf("prefix %q: got %d images (%v), want %d", prefix, len(images), err, want)
			}
		}
	})
}
