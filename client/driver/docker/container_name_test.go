//go:build integration

package docker

import (
	"crypto/rand"
	"testing"
	"time"

	"cube/client/driver"
	"cube/client/driver/drivertest"
)

// startNamed starts a container of the job that asks for the name.
func (s *harness) startNamed(job, name string) (*driver.Config, driver.Handle) {
	s.Helper()
	c := s.config(drivertest.Program{})
	c.Job = job
	c.ContainerName = name
	h, _, err := s.Start(s.ctx, c, nil)
	if err != nil {
		s.Fatal(err)
	}
	return c, h
}

func (s *harness) expectName(h driver.Handle, want string) {
	s.Helper()
	found, err := s.inspect(s.ctx, h.Data)
	if err != nil {
		s.Fatal(err)
	}
	if found.Name != "/"+want {
		s.Fatalf("the container is called %s, want %s", found.Name, want)
	}
}

func (s *harness) end(h driver.Handle) {
	s.Helper()
	if _, err := s.Stop(s.ctx, h, "SIGKILL", time.Minute); err != nil {
		s.Fatal(err)
	}
}

func TestContainerNamePassesToTheJobsNextContainer(t *testing.T) {
	t.Parallel()
	s, name := newHarness(t), "db_"+rand.Text()
	c, first := s.startNamed("shop", name)
	s.expectName(first, name)
	if again, _, err := s.Start(s.ctx, c, nil); err != nil || again != first {
		t.Fatalf("a second start of the renamed container returns %v, %v, want %v", again, err, first)
	}
	s.end(first)
	_, second := s.startNamed("shop", name)
	s.expectName(second, name)
	s.expectName(first, s.name(c))
}

func TestContainerNameIsNotTakenFromOthers(t *testing.T) {
	t.Parallel()
	s, stranger := newHarness(t), newHarness(t)
	for _, other := range []struct {
		*harness
		job string
	}{{s, "blog"}, {stranger, "shop"}} {
		name := "db_" + rand.Text()
		_, holder := other.startNamed(other.job, name)
		other.end(holder)
		c, h := s.startNamed("shop", name)
		s.takeFreedNames(s.ctx, s.containers())
		s.expectName(holder, name)
		s.expectName(h, s.name(c))

		other.discard(holder.Data)
		s.takeFreedNames(s.ctx, s.containers())
		s.expectName(h, name)
	}
}

// Docker also finds a container by the start of its ID, and names such as "db" look like one.
func TestContainerNameThatLooksLikeAnID(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	_, other := s.startNamed("blog", "")
	_, h := s.startNamed("shop", other.Data[:8])
	s.expectName(h, other.Data[:8])
}
