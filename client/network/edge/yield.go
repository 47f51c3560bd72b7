package edge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/atomicfile"
	"cube/internal/lib/signal"
	"cube/internal/model"
)

const (
	// yieldedFile lists the yielded ports, so that their tasks also get them after a reboot.
	yieldedFile = "yielded"
	// routesWait is how long to wait for the update that removes the last route. That update can arrive after the
	// instance that wants the port.
	routesWait = 3 * time.Second
	// yieldTimeout limits the wait for the old process to close its ports. A start that is too early is retried.
	yieldTimeout = 30 * time.Second
	closedPoll   = 20 * time.Millisecond
)

func formatPorts(ports []int) string { return strings.Trim(fmt.Sprint(ports), "[]") }

func (s *Supervisor) loadYielded() {
	text, _ := os.ReadFile(filepath.Join(s.cfg.Dir, yieldedFile)) // most nodes have none
	for field := range strings.FieldsSeq(string(text)) {
		if port, err := strconv.Atoi(field); err == nil {
			s.yielded = append(s.yielded, port)
		}
	}
}

// Yield leaves the ports 80 and 443 to the instances that want them, unless there are routes, and takes back those
// that are no longer wanted. Meanwhile, the edge uses its fallback ports. Yield returns once the ports are free. Calls
// must not overlap, and must be repeated, because a port can only be taken back once it is closed.
func (s *Supervisor) Yield(ctx context.Context, wanted []api.Port) (changed bool) {
	s.mu.Lock()
	in, before := s.cfg.Ingress, s.yielded
	s.mu.Unlock()
	var next, closing []int
	for _, port := range []int{cmp.Or(s.configured.HTTPPort, 80), cmp.Or(s.configured.HTTPSPort, 443)} {
		claims := func(p api.Port) bool { return slices.Contains(p.WebPorts(in.Bind), port) }
		switch {
		case !slices.ContainsFunc(wanted, claims):
			if slices.Contains(before, port) && in.portInUse(port) {
				next = append(next, port)
			}
		case !s.UsesPort("", port, false): // The node may become an edge later, and must then get the port back too.
			next = append(next, port)
		case s.awaitNoRoutes(ctx):
			next = append(next, port)
			closing = append(closing, port)
		}
	}
	if slices.Equal(next, before) {
		return false
	}
	if err := s.setYielded(next); err != nil {
		s.log.Warn("failed to change the edge's ports, retrying", "error", err)
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, yieldTimeout)
	defer cancel()
	s.waitFor(ctx, func() bool { return !s.switching })
	for slices.ContainsFunc(closing, in.portInUse) && ctx.Err() == nil {
		signal.Pause(ctx, closedPoll)
	}
	return true
}

func (in IngressSettings) portInUse(port int) bool {
	host, _ := netip.ParseAddr(cmp.Or(in.Bind, "0.0.0.0"))
	return portInUse(host, driver.HostPort{Number: uint16(port)})
}

// awaitNoRoutes reports whether the edge knows that it has nothing to serve over HTTP.
func (s *Supervisor) awaitNoRoutes(ctx context.Context) (none bool) {
	ctx, cancel := context.WithTimeout(ctx, routesWait)
	defer cancel()
	s.waitFor(ctx, func() bool {
		u := s.table.Update
		if u == nil || u.Ingress == nil {
			return false
		}
		active := func(r model.IngressRoute) bool { return !r.Stopped }
		none = u.Ingress.UIHost == "" && !slices.ContainsFunc(u.Ingress.Routes, active)
		return none
	})
	return none
}

// setYielded opens the edge's new ports, and has Run replace the process. It changes nothing if it fails.
func (s *Supervisor) setYielded(ports []int) error {
	s.updating.Lock()
	defer s.updating.Unlock()
	next := &Supervisor{cfg: s.cfg, log: s.log, listeners: socketFiles{}, yielded: ports}
	defer next.Close()
	in := &next.cfg.Ingress
	in.HTTPPort, in.HTTPSPort = s.configured.HTTPPort, s.configured.HTTPSPort
	if in.Enabled {
		if err := next.choosePorts(s.listeners); err != nil {
			return err
		}
	}
	file := filepath.Join(s.cfg.Dir, yieldedFile)
	if err := errors.Join(s.makeDir(), atomicfile.Write(file, []byte(formatPorts(ports)))); err != nil {
		return err
	}
	s.log.Info("changed the ports that the edge leaves to tasks", "ports", ports)
	s.listeners, next.listeners = next.listeners, s.listeners
	s.change(func() {
		s.yielded = ports
		s.cfg.Ingress = *in
		s.switching = s.switching || in.Enabled
	})
	return nil
}
