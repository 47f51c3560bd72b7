package cubetest

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/fake"
	edgedns "cube/client/network/edge/dns"
	"cube/client/network/edge/table"
	"cube/internal/model"
)

// appContainers knows the containers of a wholeApp on all machines, and makes their calls. Docker's own names are
// simulated. The cluster's names come from the real DNS server and routing table. It is safe for concurrent use.
type appContainers struct {
	check func(started) // called for each start
	table *table.Table

	mu  sync.Mutex
	all []started
}

// running returns the containers that are running and match.
func (c *appContainers) running(matches func(started) bool) []started {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(c.all), func(s started) bool { return !matches(s) || !s.alive() })
}

// instancesOf returns the running instances of one of the shop's tasks.
func (c *appContainers) instancesOf(task string) []started {
	return c.running(func(s started) bool { return s.Job == "shop" && s.Task == task })
}

var errUnknownName = errors.New("the name doesn't resolve")

// visit makes a request through the edge. The instance that gets it calls the database and the cache.
func (c *appContainers) visit(ctx context.Context) error {
	routes := c.table.Ingress().Routes
	if len(routes) == 0 {
		return errors.New("the edge has no route")
	}
	web, err := c.pick(ctx, routes[0].Service, func(p api.ServicePort) bool { return p.Label == routes[0].Port })
	if err != nil {
		return fmt.Errorf("web: %w", err)
	}
	for _, variable := range []string{"DATABASE_URL", "CACHE_URL"} {
		if target, _ := url.Parse(web.Env[variable]); target.Host != "" {
			if err := c.call(ctx, web, target); err != nil {
				return &callError{caller: web, task: target.Hostname(), err: err}
			}
		}
	}
	return nil
}

// callError is a failed call from one task to another.
type callError struct {
	caller started
	task   string
	err    error
}

func (e *callError) Error() string {
	return fmt.Sprintf("web of version %d calls %s: %v", e.caller.Version, e.task, e.err)
}

// pick returns the container that a connection to a service would reach. Unlike a real edge, it doesn't wait for one.
func (c *appContainers) pick(ctx context.Context, name string, port func(api.ServicePort) bool) (started, error) {
	service, err := c.table.Lookup(ctx, name)
	if err != nil {
		return started{}, err
	}
	ports := service.Spec().Ports
	i := slices.IndexFunc(ports, port)
	if i < 0 {
		return started{}, errors.New("there is no such port")
	}
	backend, err := service.Pick(ctx, table.Request{Port: ports[i].Label})
	if err != nil {
		return started{}, err
	}
	defer backend.Release()
	if backend.Addr.Port() == 3000 { // The app's only static port is wholeApp.localPort.
		return started{}, errors.New("that port only listens on 127.0.0.1")
	}
	found := c.running(func(s started) bool { return s.Key.Allocation == backend.ID })
	if len(found) == 0 {
		return started{}, errors.New("the instance has stopped")
	}
	return found[0], nil
}

func (c *appContainers) call(ctx context.Context, caller started, target *url.URL) error {
	host := target.Hostname()
	name := host + ".shop." + api.Zone // from the search list
	if len(caller.JobNetworks.Joined) > 0 {
		neighbors := c.running(func(s started) bool {
			hasName := func(n api.JobNetwork) bool { return slices.Contains(n.Aliases, host) }
			return s.machine == caller.machine && slices.ContainsFunc(s.JobNetworks.Joined, hasName)
		})
		if len(neighbors) > 0 {
			return nil
		}
		name = host // Docker passes on what it doesn't know.
	}
	if !c.resolves(caller, name) {
		return errUnknownName
	}
	_, err := c.pick(ctx, host+".shop", func(p api.ServicePort) bool { return fmt.Sprint(p.At) == target.Port() })
	return err
}

func (c *appContainers) resolves(caller started, name string) bool {
	config := edgedns.Config{Table: c.table, IPv6: func() bool { return false }}
	if networks := caller.JobNetworks; len(networks.Joined) > 0 {
		config.JobMember = func(netip.Addr) *driver.Member {
			return &driver.Member{NamesOf: networks.Owner, JobNames: networks.Claimed.Names}
		}
	}
	var w dnsReply
	edgedns.New(config).ServeDNS(&w, new(dns.Msg).SetQuestion(name+".", dns.TypeA))
	return len(w.reply.Answer) > 0
}

// dnsReply receives the answer to one query.
type dnsReply struct {
	dns.ResponseWriter
	reply *dns.Msg
}

func (w *dnsReply) RemoteAddr() net.Addr { return &net.UDPAddr{IP: net.IPv4(10, 82, 0, 2)} }

func (w *dnsReply) WriteMsg(reply *dns.Msg) error {
	w.reply = reply
	return nil
}

// appDriver stands in for Docker. What a container does depends on its arguments and on its image's tag.
type appDriver struct {
	*fake.Driver
	containers *appContainers
	machine    string
}

func (appDriver) Name() string { return api.DefaultDriver }

func (d appDriver) CheckOptions(options map[string]any) error {
	return api.CheckOptions(d.Name(), options)
}

func (d appDriver) Start(ctx context.Context, c *driver.Config,
	progress driver.Progress) (driver.Handle, time.Time, error) {
	s := started{Config: new(*c), machine: d.machine}
	s.Options = map[string]any{"start_delay": "1s"}
	if s.isReleaseStep() || slices.Contains(c.Args, "report") {
		s.Options["run_for"] = migrationTime.String()
	}
	if s.isReleaseStep() && strings.Contains(c.Image, "bad-migration") {
		s.Options["exit_code"] = 1.0
	}
	if s.Task == "web" && !s.isReleaseStep() && strings.Contains(c.Image, "crashes") {
		s.Options["run_for"], s.Options["exit_code"] = "1s", 1.0
	}
	h, at, err := d.Driver.Start(ctx, s.Config, progress)
	if err != nil {
		return h, at, err
	}
	s.at = at
	s.alive = func() bool { return d.Alive(h) }
	d.containers.check(s)
	d.containers.mu.Lock()
	defer d.containers.mu.Unlock()
	d.containers.all = append(d.containers.all, s)
	return h, at, nil
}

func (appDriver) ResolveTag(_ context.Context, q model.TagQuery, _ bool) (string, error) {
	return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(q.Image))), nil
}

func (appDriver) ImageCopies(context.Context, model.JobImage) ([]model.ImageCopy, error) {
	return nil, nil
}

func (appDriver) ReadImage(_ context.Context, c *driver.Config, _ model.ImageOrigin) (*api.ImageFacts, error) {
	name, _, _ := strings.Cut(c.Image, ":")
	port := map[string]string{"app": "3000/tcp", "postgres": "5432/tcp", "redis": "6379/tcp"}[name]
	return &api.ImageFacts{Ports: []string{port}, Database: name == "postgres"}, nil
}
