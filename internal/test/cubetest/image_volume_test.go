package cubetest

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/fake"
	"cube/internal/model"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// volumeImages is a cluster with one node, whose images have VOLUMEs.
type volumeImages struct {
	*Cluster
	mu      sync.Mutex          // guards the rest
	volumes map[string][]string // by tag
	origin  model.ImageOrigin   // the only one that works
	failure error               // of the others
	mounts  map[uint32][]driver.Volume
}

type imageDriver struct {
	*fake.Driver
	c *volumeImages
}

func (imageDriver) ResolveTag(_ context.Context, q model.TagQuery, _ bool) (string, error) {
	if strings.HasPrefix(q.Image, "local") {
		return "", nil
	}
	return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(q.Image))), nil
}

func (imageDriver) ImageCopies(context.Context, model.JobImage) ([]model.ImageCopy, error) {
	return nil, nil
}

func (d imageDriver) ReadImage(_ context.Context, c *driver.Config, from model.ImageOrigin) (*api.ImageFacts, error) {
	d.c.mu.Lock()
	defer d.c.mu.Unlock()
	if from != d.c.origin {
		return nil, d.c.failure
	}
	tag, _, _ := strings.Cut(c.Image, "@")
	return &api.ImageFacts{Volumes: d.c.volumes[tag], Database: strings.HasPrefix(tag, "postgres")}, nil
}

func (d imageDriver) Start(ctx context.Context, c *driver.Config, p driver.Progress) (driver.Handle, time.Time, error) {
	d.c.locked(func() { d.c.mounts[c.Slot] = c.Volumes })
	return d.Driver.Start(ctx, c, p)
}

func withImageVolumes(t *testing.T, test func(*volumeImages)) {
	memnet.Bubble(t, func(t *testing.T) {
		c := &volumeImages{Cluster: New(t, 1, 1), origin: model.FromRegistry, failure: errors.New("unreachable"),
			volumes: map[string][]string{"db:17": {"/pg/data"}, "db:18": {"/pg"}, "two:1": {"/a", "/b"}},
			mounts:  map[uint32][]driver.Volume{}}
		n := c.Clients[0]
		n.check(n.Stop())
		n.cfg.Client.Drivers = func(o driver.Owner) ([]driver.Driver, error) {
			return []driver.Driver{imageDriver{n.Engine.Driver(o), c}}, nil
		}
		n.Start()
		c.NodesReady(1, time.Minute)
		test(c)
	})
}

func (c *volumeImages) locked(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
}

func dbTaskOf(image string, lines ...string) string {
	return fakeTask("db", append(lines, fmt.Sprintf("image = %q", image))...)
}

func dbProjectOf(image string, lines ...string) string {
	return "job \"db\" {\ntogether = true\nauto_volumes = true\n" + dbTaskOf(image, lines...) + "}"
}

func (c *volumeImages) refuses(source, want string) {
	c.t.Helper()
	_, err := c.Up().RegisterJobs(c.t.Context(), api.Submission{Source: source}, api.WriteMeta{})
	if err == nil || !strings.Contains(err.Error(), want) {
		c.t.Fatalf("got %v, want %q", err, want)
	}
}

func (c *volumeImages) deploys(source string, consent ...string) *api.Registered {
	c.t.Helper()
	r, err := c.Up().RegisterJobs(c.t.Context(), api.Submission{Source: source},
		api.WriteMeta{Consent: api.Consent{Loss: consent}})
	if err != nil {
		c.t.Fatal(err)
	}
	c.Eventually("the deployment", time.Minute, func(context.Context) error {
		return c.deployed("db", r.Jobs[0].Version)
	})
	return r
}

const (
	outerVolume = `volume "data" { destination = "/pg" }`
	innerVolume = `volume "data" { destination = "/pg/data" }`
)

func TestImageVolumesMustBeDeclared(t *testing.T) {
	withImageVolumes(t, func(c *volumeImages) {
		const keep, scratch = `volume "db-a" { destination = "/a" }`, `ephemeral_disk { destination = "/b" }`
		c.refuses(dbTaskOf("two:1"), keep)
		c.refuses(dbTaskOf("two:1", keep), scratch)
		c.refuses(dbTaskOf("db:17", outerVolume), "change the volume to:\n  destination = \"/pg/data\"")
		c.refuses(dbTaskOf("plain:1", keep, `sidecar "s" { image = "two:1" }`), `volumes = ["db-a"]`)
		_, err := c.Up().PlanJobs(c.t.Context(), api.Submission{Source: dbTaskOf("two:1")})
		if api.CodeOf(err) != api.CodeInvalid {
			c.t.Errorf("the plan returned %v", err)
		}
		c.refuses(dbTaskOf("two:1", keep, scratch, `sidecar "same" {}`), `volumes = ["db-a"]`)
		c.refuses(dbTaskOf("two:1", keep, scratch, `prestart "same" { command = "x" }`), `volumes = ["db-a"]`)
		c.deploys(dbTaskOf("two:1", keep, scratch, "ephemeral_disk {}", `sidecar "same" { volumes = ["db-a"] }`))
	})
}

// Before a build, nobody knows whether the new image has a VOLUME that takes the place of a removed block.
func TestPlanBeforeBuildOnlyHasCertainLosses(t *testing.T) {
	withImageVolumes(t, func(c *volumeImages) {
		c.deploys(dbTaskOf("plain:1", outerVolume))
		if err := os.WriteFile(c.Clients[0].DataDir()+"/client/volumes/data_db/rows", []byte("1"), 0o600); err != nil {
			c.t.Fatal(err)
		}
		time.Sleep(time.Minute) // on virtual time, until the node has reported the file
		const built = "task \"db\" {\nbuild {}\n}\n"
		for source, want := range map[string]int{built: 1, "job \"db\" {\nauto_volumes = true\n" + built + "}": 0} {
			f, err := c.Up().PlanJobs(c.t.Context(), api.Submission{Source: source, BeforeBuild: true})
			if err != nil || len(f.Jobs[0].Losses) != want {
				c.t.Errorf("got %+v, %v, want %d losses for:\n%s", f, err, want, source)
			}
		}
	})
}

func TestImageVolumesAreReadBeforeAnInstanceStops(t *testing.T) {
	withImageVolumes(t, func(c *volumeImages) {
		c.deploys(dbTaskOf("local:1", outerVolume))
		c.locked(func() { c.origin = "" })
		c.refuses(dbTaskOf("db:17", outerVolume), "can't get")
		c.locked(func() { c.failure = driver.ErrPulling })
		time.AfterFunc(time.Minute, func() { c.locked(func() { c.failure = errors.New("the pull has stalled") }) })
		c.refuses(dbTaskOf("db:17", outerVolume), "the pull has stalled")
		c.locked(func() { c.failure = driver.ErrPulling })
		time.AfterFunc(2*time.Minute, func() { c.locked(func() { c.origin = model.FromPull }) })
		c.refuses(dbTaskOf("db:17", outerVolume), "has a VOLUME at /pg/data")
		c.deploys(dbTaskOf("local:1", outerVolume, `env = { A = "b" }`))

		c.locked(func() { // The image is rebuilt.
			c.origin = model.FromNode
			c.volumes["local:1"] = []string{"/new"}
		})
		_, restart := c.Up().RestartJob(c.t.Context(), "db", api.RestartRequest{}, api.WriteMeta{})
		_, revert := c.Up().RevertJob(c.t.Context(), "db", api.RevertRequest{}, api.WriteMeta{})
		if strings.Count(fmt.Sprint(restart, revert), "VOLUME at /new") != 2 {
			c.t.Errorf("a restart returned %v, and a revert %v", restart, revert)
		}
	})
}

func TestUnreadableImageStopsNoRenamedOrDisconnectedInstance(t *testing.T) {
	withImageVolumes(t, func(c *volumeImages) {
		c.deploys(dbTaskOf("local:1", outerVolume))
		c.locked(func() { c.origin = "" })
		c.refuses("job \"db\" {\n"+fakeTask("sql", outerVolume, `image = "local:2"`)+"}", "can't get")
		c.Clients[0].check(c.Clients[0].Stop())
		c.refuses(dbTaskOf("db@sha256:"+strings.Repeat("1", 64), outerVolume), "would stop for an image")
	})
}

func TestImageVolumesNearDataNeedConsent(t *testing.T) {
	tier.Slow(t)
	const scratch = `ephemeral_disk { destination = "/pg" }`
	for _, files := range [][2]string{
		{dbProjectOf("db:18", outerVolume), dbProjectOf("db:17", outerVolume)},
		{dbProjectOf("db:17", innerVolume), dbProjectOf("db:18", innerVolume)},
		{dbTaskOf("db:17", innerVolume, scratch), dbTaskOf("db:18", innerVolume, scratch)},
	} {
		withImageVolumes(t, func(c *volumeImages) {
			c.deploys(files[0])
			c.refuses(files[1], "mount the volume at /pg")
			c.deploys(files[1], "data_db")
			c.deploys(strings.Replace(files[1], "image =", "user = \"other\"\nimage =", 1))
		})
	}
}

func TestImageVolumesOfAProject(t *testing.T) {
	tier.Slow(t)
	withImageVolumes(t, func(c *volumeImages) {
		warnings := c.deploys(dbProjectOf("db:17", outerVolume)).Warnings
		if !strings.Contains(fmt.Sprint(warnings), "mount it at /pg/data") {
			c.t.Errorf("the warnings are %v", warnings)
		}
	})
	withImageVolumes(t, func(c *volumeImages) {
		c.deploys(dbProjectOf("two:1"))
		c.locked(func() { c.origin = "" })
		for _, count := range []int{3, 1} {
			c.succeeds(c.Up().ScaleJob(c.t.Context(), "db", api.ScaleRequest{Count: count}, api.WriteMeta{}))
			c.Runs("db", count, time.Minute)
		}
		var dirs []string
		c.locked(func() {
			for _, v := range slices.Concat(c.mounts[0], c.mounts[1], c.mounts[2]) {
				dirs = append(dirs, filepath.Join(v.Path, v.Subpath))
			}
		})
		slices.Sort(dirs)
		if len(slices.Compact(dirs)) != 6 {
			c.t.Fatalf("three instances with two VOLUMEs have %q", dirs)
		}

		c.Clients[0].check(os.WriteFile(filepath.Join(dirs[0], "rows"), []byte("order"), 0o600))
		c.refuses(dbProjectOf("two:1", `ephemeral_disk { destination = "/a" }`), "-accept-loss db-a_db")
		c.deploys(dbProjectOf("two:1", `ephemeral_disk { destination = "/b" }`)) // It is empty.
	})
}

func TestImageVolumesAreRememberedAfterAPurge(t *testing.T) {
	withImageVolumes(t, func(c *volumeImages) {
		c.deploys(dbProjectOf("db:18", outerVolume))
		c.locked(func() { c.Clients[0].check(os.WriteFile(c.mounts[0][0].Path+"/rows", []byte("a"), 0o600)) })
		purge := func() {
			_, err := c.Up().StopJob(c.t.Context(), "db", api.StopRequest{}, api.WriteMeta{})
			c.Clients[0].check(err)
			c.Eventually("the purge", time.Minute, func(ctx context.Context) error {
				return c.Up().PurgeJob(ctx, "db", api.WriteMeta{})
			})
		}
		purge()
		c.refuses(dbProjectOf("db:17", outerVolume), "mount the volume at /pg/data")
		c.deploys(dbProjectOf("db:17", outerVolume), "data_db")
		purge()
		c.deploys(dbProjectOf("db:17", outerVolume))
	})
}
