//go:build integration

package docker

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/events"
	"github.com/docker/docker/api/types/network"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/drivertest"
	"cube/internal/model"
)

// fault wraps the real engine to inject faults. Each non-nil function replaces or delays the corresponding call.
type fault struct {
	engine
	create  func(ctx context.Context)
	start   func(ctx context.Context, id string) error
	inspect func(ctx context.Context, id string) error
	events  func(ctx context.Context, o events.ListOptions) (<-chan events.Message, <-chan error)
}

func (f *fault) ContainerCreate(
	ctx context.Context, c *container.Config, h *container.HostConfig,
	n *network.NetworkingConfig, p *ocispec.Platform, name string,
) (container.CreateResponse, error) {
	if f.create != nil {
		f.create(ctx)
	}
	return f.engine.ContainerCreate(ctx, c, h, n, p, name)
}

func (f *fault) ContainerStart(ctx context.Context, id string, o container.StartOptions) error {
	if f.start != nil {
		if err := f.start(ctx, id); err != nil {
			return err
		}
	}
	return f.engine.ContainerStart(ctx, id, o)
}

func (f *fault) ContainerInspect(ctx context.Context, id string) (container.InspectResponse, error) {
	if f.inspect != nil {
		if err := f.inspect(ctx, id); err != nil {
			return container.InspectResponse{}, err
		}
	}
	return f.engine.ContainerInspect(ctx, id)
}

func (f *fault) Events(ctx context.Context, o events.ListOptions) (<-chan events.Message, <-chan error) {
	if f.events != nil {
		return f.events(ctx, o)
	}
	return f.engine.Events(ctx, o)
}

// harness holds a driver that has its own owner and a fault-injecting engine.
type harness struct {
	*testing.T
	*Driver
	fault *fault
	ctx   context.Context
	ids   atomic.Uint32
}

func newHarness(t *testing.T) *harness {
	t.Helper()
	e, err := dial()
	if err != nil {
		t.Fatal(err)
	}
	f := &fault{engine: e}
	owner := driver.Owner{ClusterID: "trouble-" + rand.Text(), NodeID: rand.Text()}
	d, err := newDriver(Config{Owner: owner, DataDir: t.TempDir()}, f)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	s := &harness{T: t, Driver: d, fault: f, ctx: ctx}
	t.Cleanup(func() {
		cancel()
		d.work.Wait()
		d.call, *f = callTimeout, fault{engine: e}
		for _, c := range s.containers() {
			d.discard(c.ID)
		}
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

func (s *harness) config(p drivertest.Program) *driver.Config {
	id := api.MakeID(0, s.ids.Add(1))
	c := &driver.Config{
		Owner: s.owner, Key: driver.Key{Allocation: id}, ID: s.text.Format(id), Job: "shop", Task: "web", Version: 1,
		Network: driver.Network{Address: "127.0.0.1"}, Resources: api.Resources{CPU: 100, Memory: 64}, Dir: s.TempDir(),
	}
	configure(c, p)
	return c
}

func (s *harness) start(p drivertest.Program) driver.Handle {
	s.Helper()
	h, _, err := s.Start(s.ctx, s.config(p), func(string) {})
	if err != nil {
		s.Fatal(err)
	}
	return h
}

// containers returns the owner's containers, bypassing fault injection.
func (s *harness) containers() []container.Summary {
	s.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	all, err := s.fault.engine.ContainerList(ctx, container.ListOptions{All: true, Filters: s.ownFilters()})
	if err != nil {
		s.Error(err)
	}
	return all
}

// watch returns a channel that receives the instances reported by Watch until the end of the test.
func (s *harness) watch() <-chan driver.Handle {
	seen := make(chan driver.Handle, 64)
	ctx, cancel := context.WithCancel(s.ctx)
	done := make(chan error, 1)
	go func() { done <- s.Watch(ctx, func(h driver.Handle, _ driver.Exit) { seen <- h }) }()
	s.Cleanup(func() { cancel(); <-done })
	return seen
}

func (s *harness) await(seen <-chan driver.Handle, h driver.Handle) {
	s.Helper()
	for {
		select {
		case got := <-seen:
			if got == h {
				return
			}
		case <-s.ctx.Done():
			s.Fatalf("the exit of %+v was not reported", h)
		}
	}
}

func TestOneContainerThatHangs(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	stuck, fine := s.start(drivertest.Program{}), s.start(drivertest.Program{})
	s.call = 5 * time.Second // also applies to the calls that must succeed
	s.fault.inspect = func(ctx context.Context, id string) error {
		if id == stuck.Data {
			<-ctx.Done()
			return ctx.Err()
		}
		return nil
	}
	list, err := s.List(s.ctx)
	if err != nil || len(list) != 2 {
		t.Errorf("while one container hangs, List returns %+v, %v, want both", list, err)
	}
	seen := s.watch()
	for _, h := range []driver.Handle{stuck, fine} {
		if err := s.fault.engine.ContainerKill(s.ctx, h.Data, "SIGKILL"); err != nil {
			t.Fatal(err)
		}
	}
	s.await(seen, fine)
}

func TestLostEvents(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	s.sync = 50 * time.Millisecond
	s.fault.events = func(context.Context, events.ListOptions) (<-chan events.Message, <-chan error) {
		return nil, nil // no answer
	}
	h := s.start(drivertest.Program{Ends: true})
	s.call = time.Second
	s.await(s.watch(), h)
}

func TestEventStreamFailure(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	var broken atomic.Int32
	s.fault.events = func(ctx context.Context, o events.ListOptions) (<-chan events.Message, <-chan error) {
		if broken.Add(1) == 1 {
			errs := make(chan error, 1)
			errs <- errors.New("the engine is gone")
			return nil, errs
		}
		return s.fault.engine.Events(ctx, o)
	}
	s.await(s.watch(), s.start(drivertest.Program{Ends: true}))
}

func TestCancelledWhileCreating(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	creating, release := make(chan struct{}), make(chan struct{})
	s.fault.create = func(context.Context) { close(creating); <-release }
	ctx, cancel := context.WithCancel(s.ctx)
	result := make(chan error, 1)
	c := s.config(drivertest.Program{})
	go func() {
		_, _, err := s.Start(ctx, c, func(string) {})
		result <- err
	}()
	<-creating
	cancel()
	if err := <-result; !errors.Is(err, context.Canceled) {
		t.Errorf("a start that is cancelled during the create call returns %v", err)
	}
	close(release)
	s.work.Wait()
	if left := s.containers(); len(left) != 0 {
		t.Errorf("the cancelled start left %v", left[0].Names)
	}
}

func TestNeverStarted(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	c := s.config(drivertest.Program{})
	// An agent that crashes between the create and start calls leaves behind a container that was never started.
	created, err := s.fault.engine.ContainerCreate(s.ctx, s.containerConfig(c, &options{}), nil, nil, nil,
		s.name(c))
	if err != nil {
		t.Fatal(err)
	}
	list, err := s.List(s.ctx)
	if err != nil || len(list) != 1 || list[0].Running || list[0].Exit != nil {
		t.Errorf("List returns a container that was never started as %+v, %v", list, err)
	}
	h, _, err := s.Start(s.ctx, c, func(string) {})
	if err != nil {
		t.Fatal(err)
	}
	if h.Data == created.ID || len(s.containers()) != 1 {
		t.Errorf("a container that was never started was adopted or left behind: %+v", s.containers())
	}
}

func TestForeignContainer(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	c := s.config(drivertest.Program{})
	created, err := s.fault.engine.ContainerCreate(s.ctx, &container.Config{Image: c.Image}, nil, nil, nil,
		s.name(c))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.discard(created.ID) })
	_, _, err = s.Start(s.ctx, c, func(string) {})
	if err == nil || !strings.Contains(err.Error(), "does not belong to Cube") {
		t.Errorf("if another container has the name, the start returns %v", err)
	}
	if _, err := s.inspect(s.ctx, created.ID); err != nil {
		t.Errorf("the other container was removed: %v", err)
	}
}

func TestPortTaken(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	port := l.Addr().(*net.TCPAddr).Port
	other := drivertest.FreePort(t)
	c := s.config(drivertest.Program{})
	c.Ports = []api.PortBinding{{Label: "free", Host: other, To: 80}, {Label: "taken", Host: port, To: 8080}}
	_, _, err = s.Start(s.ctx, c, func(string) {})
	var failed *driver.StartError
	if !errors.As(err, &failed) || failed.Failure != model.FailurePortTaken || failed.Port != port {
		t.Fatalf("with port %d in use the start returns %+v", port, err)
	}
	t.Log(err)
	if left := s.containers(); len(left) != 0 {
		t.Errorf("the failed start left %v", left[0].Names)
	}
}

// TestLateOOM checks a container that was killed for using too much memory. The container's state does not show this,
// but the engine's events do.
func TestLateOOM(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	for _, c := range []struct {
		signal string
		want   bool
	}{{"SIGUSR1", true}, {"SIGKILL", false}} {
		h := s.start(drivertest.Program{Lines: 1, Memory: 256})
		output, err := s.fault.engine.ContainerLogs(s.ctx, h.Data, container.LogsOptions{ShowStdout: true,
			Follow: true})
		if err != nil {
			t.Fatal(err)
		}
		_, err = io.ReadFull(output, make([]byte, 8)) // signal handlers are installed before the first output
		err = errors.Join(err, output.Close())
		if err != nil {
			t.Fatal(err)
		}
		seen := s.watch()
		if err := s.fault.engine.ContainerKill(s.ctx, h.Data, c.signal); err != nil {
			t.Fatal(err)
		}
		s.await(seen, h)
		full, err := s.fault.engine.ContainerInspect(s.ctx, h.Data)
		if err != nil {
			t.Fatal(err)
		}
		full.State.OOMKilled = false
		s.checkOOM(s.ctx, h.Data, full.State)
		if full.State.OOMKilled != c.want {
			t.Errorf("after %s (%d) checkOOM sets OOMKilled to %v, want %v", c.signal, full.State.ExitCode,
				full.State.OOMKilled, c.want)
		}
	}
}

func TestMissingInitAffectsOneContainer(t *testing.T) {
	s := newHarness(t)
	hasInit := func(id string) bool {
		i, err := s.fault.engine.ContainerInspect(s.ctx, id)
		if err != nil {
			t.Error(err)
			return false
		}
		return i.HostConfig.Init != nil && *i.HostConfig.Init
	}
	s.fault.start = func(_ context.Context, id string) error {
		if hasInit(id) {
			return errors.New(`exec: "docker-init": executable file not found in $PATH`)
		}
		return nil
	}
	if hasInit(s.start(drivertest.Program{}).Data) {
		t.Error("the container still asks for the missing init process")
	}
	insists := s.config(drivertest.Program{})
	insists.Options = map[string]any{"init": true}
	if _, _, err := s.Start(s.ctx, insists, nil); err == nil || !hasText(err, "docker-init") {
		t.Errorf("with init = true, got %v, want the engine's error", err)
	}
	s.fault.start = nil
	if !hasInit(s.start(drivertest.Program{}).Data) {
		t.Error("the next container has no init process either")
	}
	if got := len(s.containers()); got != 2 {
		t.Errorf("%d containers exist, want 2", got)
	}
}
