package cubetest

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"cube/client/driver"
	"cube/client/driver/fake"
	"cube/internal/model"
)

// flaw is what is wrong with the code in an image.
type flaw string

const (
	flawless      flaw = "works"
	crashes       flaw = "crashes"
	servesNothing flaw = "passes its check, but answers with errors"
	badMigration  flaw = "fails its release step"
)

// build is an image in the registry.
type build struct {
	name   string // such as app#3
	digest string
	flaw   flaw
}

// started is a container that an engine has started.
type started struct {
	*driver.Config
	build   *build
	at      time.Time
	machine string
	alive   func() bool
}

func (s started) isReleaseStep() bool { return slices.Contains(s.Args, "migrate") }

// registry has the images of all engines, and knows what they have started. It is safe for concurrent use.
type registry struct {
	// check is called for each start, with the earlier ones and with mu held.
	check func(now started, earlier []started)

	mu      sync.Mutex
	down    bool
	lookups int
	images  map[string]*build    // by tag, and by digest
	cached  map[[2]string]*build // by machine and the name under which it has pulled the image
	starts  []started
}

func (r *registry) push(tag string, f flaw) *build {
	r.mu.Lock()
	defer r.mu.Unlock()
	b := &build{name: fmt.Sprint(tag, "#", len(r.images)), flaw: f}
	b.digest = fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(b.name)))
	r.images[tag], r.images[b.digest] = b, b
	return b
}

func (r *registry) setDown(down bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.down = down
}

// pull only asks the registry for what the machine lacks, as Docker does.
func (r *registry) pull(machine, image string) *build {
	r.mu.Lock()
	defer r.mu.Unlock()
	key := [2]string{machine, image[strings.Index(image, "@")+1:]}
	if r.cached[key] == nil && !r.down {
		r.cached[key] = r.images[key[1]]
	}
	return r.cached[key]
}

func (r *registry) record(s started) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.check(s, r.starts)
	r.starts = append(r.starts, s)
}

// running returns the containers of a task that are running.
func (r *registry) running(task string) []started {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.starts), func(s started) bool { return s.Task != task || !s.alive() })
}

// migrationTime is how long a release step runs.
const migrationTime = 5 * time.Second

var errRegistryDown = errors.New("the registry is down")

// registryDriver adds to the fake driver what Docker does with registries. An image's flaw decides how a program ends.
type registryDriver struct {
	*fake.Driver
	registry *registry
	machine  string
}

func (d registryDriver) Start(ctx context.Context, c *driver.Config,
	progress driver.Progress) (driver.Handle, time.Time, error) {
	s := started{Config: new(*c), build: d.registry.pull(d.machine, c.Image), machine: d.machine}
	switch {
	case s.build == nil:
		return driver.Handle{}, time.Time{}, &driver.StartError{Failure: model.FailureStart, Err: errRegistryDown}
	case s.isReleaseStep() && s.build.flaw != badMigration:
		s.Options = map[string]any{"run_for": migrationTime.String()}
	case s.isReleaseStep() || s.build.flaw == crashes:
		s.Options = map[string]any{"run_for": "1s", "exit_code": 1.0}
	}
	h, at, err := d.Driver.Start(ctx, s.Config, progress)
	if err == nil {
		s.at = at
		s.alive = func() bool { return d.Alive(h) }
		d.registry.record(s)
	}
	return h, at, err
}

func (d registryDriver) ResolveTag(_ context.Context, q model.TagQuery, _ bool) (string, error) {
	r := d.registry
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lookups++
	if r.down || r.images[q.Image] == nil {
		return "", errRegistryDown
	}
	return r.images[q.Image].digest, nil
}

func (d registryDriver) ImageCopies(_ context.Context, use model.JobImage) ([]model.ImageCopy, error) {
	d.registry.mu.Lock()
	defer d.registry.mu.Unlock()
	if b := d.registry.cached[[2]string{d.machine, use.Image}]; b != nil {
		return []model.ImageCopy{{Image: use.Image, Digests: []string{b.digest}}}, nil
	}
	return nil, nil
}
