package drivertest

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
)

// Programs runs commands of the machine with a driver that has its own owner. Its methods fail the test on errors.
type Programs struct {
	*testing.T
	driver driver.Driver
	owner  driver.Owner
	Ctx    context.Context // ends with the test, or after 30 seconds
	ends   chan programExit
	ids    atomic.Uint32
}

type programExit struct {
	handle driver.Handle
	exit   driver.Exit
}

// NewPrograms opens a driver, and kills its instances at the end of the test.
func NewPrograms(t *testing.T, open func(driver.Owner) driver.Driver) *Programs {
	t.Helper()
	owner := driver.Owner{ClusterID: "trouble-" + rand.Text(), NodeID: rand.Text()}
	s := &Programs{T: t, driver: open(owner), owner: owner, ends: make(chan programExit, 16)}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	s.Ctx = ctx
	done := make(chan error, 1)
	go func() {
		done <- s.driver.Watch(ctx, func(h driver.Handle, x driver.Exit) { s.ends <- programExit{h, x} })
	}()
	t.Cleanup(func() {
		cancel()
		<-done
		left, err := s.driver.List(context.Background())
		if err != nil {
			t.Error(err)
		}
		for _, i := range left {
			if _, err := s.driver.Stop(context.Background(), i.Handle, "SIGKILL", 0); err != nil {
				t.Error(err)
			}
		}
		if err := s.driver.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

// Command returns the configuration of a new instance.
func (s *Programs) Command(command string, args ...string) *driver.Config {
	id := api.MakeID(0, s.ids.Add(1))
	return &driver.Config{
		Owner: s.owner, Key: driver.Key{Allocation: id}, Job: "shop", Task: "web", Version: 1, Command: command,
		Args:      args,
		Resources: api.Resources{CPU: 100, Memory: 64}, Dir: s.TempDir(),
	}
}

// Launch starts an instance.
func (s *Programs) Launch(c *driver.Config) driver.Handle {
	s.Helper()
	h, _, err := s.driver.Start(s.Ctx, c, func(string) {})
	if err != nil {
		s.Fatal(err)
	}
	return h
}

// AwaitExit waits until the driver reports that an instance has ended.
func (s *Programs) AwaitExit(h driver.Handle) driver.Exit {
	s.Helper()
	for {
		select {
		case e := <-s.ends:
			if e.handle == h {
				return e.exit
			}
		case <-s.Ctx.Done():
			s.Fatalf("the exit of %+v was not reported", h)
		}
	}
}

// OutputOf returns an instance's logs.
func (s *Programs) OutputOf(h driver.Handle, r api.LogRequest) string {
	s.Helper()
	l, err := s.driver.Logs(s.Ctx, h.Key.Allocation, r)
	if err != nil {
		s.Fatal(err)
	}
	defer l.Close()
	b, err := io.ReadAll(l)
	if err != nil {
		s.Fatal(err)
	}
	return string(b)
}

// Complete runs a program to completion and returns its output.
func (s *Programs) Complete(c *driver.Config) string {
	s.Helper()
	h := s.Launch(c)
	if x := s.AwaitExit(h); x.Code != 0 {
		s.Errorf("%s %v ended with %+v: %s", c.Command, c.Args, x, s.OutputOf(h, api.LogRequest{Tail: -1}))
	}
	return s.OutputOf(h, api.LogRequest{Tail: -1})
}

// FirstLine waits for the first line of output.
func (s *Programs) FirstLine(h driver.Handle) string {
	s.Helper()
	l, err := s.driver.Logs(s.Ctx, h.Key.Allocation, api.LogRequest{Tail: -1, Follow: true})
	if err != nil {
		s.Fatal(err)
	}
	defer l.Close()
	var got []byte
	p := make([]byte, 1)
	for !strings.HasSuffix(string(got), "\n") {
		if _, err := io.ReadFull(l, p); err != nil {
			s.Fatalf("the output is only %q: %v", got, err)
		}
		got = append(got, p...)
	}
	return strings.TrimSpace(string(got))
}

// Attach connects a sandbox that has ports to the machine, with a reserved address that its port makes unique.
// There is no firewall, so the supervisor relays the connections.
func Attach(c *driver.Config) {
	if len(c.Ports) == 0 {
		return
	}
	c.Attachment = driver.Attachment{Member: c.Member(c.Key), Gateway: netip.MustParseAddr("240.0.0.1"),
		Link: fmt.Sprint("test", c.Ports[0].Host)}
	c.Attachment.Address = netip.AddrFrom4([4]byte{240, 1, byte(c.Ports[0].Host >> 8), byte(c.Ports[0].Host)})
}
