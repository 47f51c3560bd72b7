package edgedns

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"cube/agent/server/core/loop"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/protocol/address"
)

const (
	probeInterval = 5 * time.Second
	probeTimeout  = 4 * time.Second
	// failuresToRemove outlasts the restart of an edge process.
	failuresToRemove = 3
	// successesToAdd takes a minute, so that an edge that keeps failing stays out.
	successesToAdd = int(time.Minute/probeInterval) + 1

	readyPath   = "/.well-known/cube/ready"
	defaultPort = 80
)

var (
	errNoAnswer = errors.New("no answer")
	errNotReady = errors.New("not ready")
)

// probe asks an edge whether it is ready for visitors.
func (c *Config) probe(ctx context.Context, target netip.AddrPort) error {
	const maxHeader = 16 << 10
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := c.Dial(ctx, target.String())
	if err != nil {
		return errNoAnswer
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: cube\r\nConnection: close\r\n\r\n", readyPath, target)
	response, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxHeader)), nil)
	if err != nil {
		return errNoAnswer
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		return nil
	case http.StatusServiceUnavailable:
		return errNotReady
	}
	return fmt.Errorf("status %d", response.StatusCode)
}

// edge is one accepted public address of an allowed edge node.
type edge struct {
	node   *api.Node
	target netip.AddrPort
	health
}

// health counts probes in a row.
type health struct {
	err                 error // of the last probe
	successes, failures int
	confirmed           int // the failures that weren't the leader's own fault
}

func (e *edge) down() bool    { return e.node.Status == api.NodeDown }
func (e *edge) working() bool { return e.successes > 0 && e.node.Drain == nil }
func (e *edge) failing() bool { return e.failures >= failuresToRemove }

// shouldLeaveDNS reports whether the address should leave DNS. It is not enough that the node is down, because an
// edge keeps serving without its agent.
func (e *edge) shouldLeaveDNS() bool {
	if e.node.Drain != nil || e.confirmed >= failuresToRemove {
		return true
	}
	return e.failing() && e.down()
}

type edges map[netip.Addr]*edge

// edgesOf returns the edges without their health.
func edgesOf(snapshot *fsm.Snapshot) edges {
	all := edges{}
	for n := range snapshot.Nodes() {
		if !n.PublicEdge() || !snapshot.EdgeAllowed(n.ID) {
			continue
		}
		for _, a := range snapshot.MemberKey(n.ID).EdgeAddresses.Current {
			if other := all[a]; other == nil || precedes(n, other.node) {
				all[a] = &edge{node: n, target: netip.AddrPortFrom(a, uint16(n.Edge.HTTPPort))}
			}
		}
	}
	// DNS has no ports, so an edge that had to fall back to another one is of no use.
	if all.any(func(e *edge) bool { return e.target.Port() == defaultPort }) {
		for a, e := range all {
			e.target = netip.AddrPortFrom(a, defaultPort)
		}
	}
	return all
}

// precedes decides which of two nodes stands for an address that both have, as after a machine was reinstalled.
func precedes(a, b *api.Node) bool {
	inService := func(n *api.Node) bool { return n.Status != api.NodeDown && n.Drain == nil }
	if inService(a) != inService(b) {
		return inService(a)
	}
	return a.CreateIndex < b.CreateIndex
}

func (all edges) any(match func(*edge) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(all)), match)
}

func sorted[T any](m map[netip.Addr]T) []netip.Addr {
	return slices.SortedFunc(maps.Keys(m), netip.Addr.Compare)
}

// prober probes all edges in rounds. A slow provider doesn't hold it up.
type prober struct {
	loop.State
	probe func(context.Context, netip.AddrPort) error
	self  netip.Addr // the address that this server advertises

	last     latest[edges]
	problems latest[[]api.Problem]
	probed   signal.Broadcast
}

func (p *prober) run(ctx context.Context) error {
	next := time.Now()
	for signal.Wait(ctx, nil, next) {
		next = time.Now().Add(probeInterval)
		all := p.edges()
		var probes sync.WaitGroup
		for _, e := range all {
			probes.Go(func() { e.err = p.probe(ctx, e.target) })
		}
		probes.Wait()
		if ctx.Err() != nil {
			break
		}
		p.count(all)
		p.last.set(all)
		p.problems.set(edgeProblems(p.Machine.Snapshot(), all))
		p.probed.Notify()
	}
	return nil
}

// edges returns the current edges with their health after the last round. It is safe for concurrent use.
func (p *prober) edges() edges {
	all := edgesOf(p.Machine.Snapshot())
	for a, last := range p.last.get() {
		if e := all[a]; e != nil {
			e.health = last.health
		}
	}
	return all
}

func (p *prober) count(all edges) {
	for a, e := range all {
		if e.err == nil {
			e.health = health{successes: e.successes + 1}
			continue
		}
		e.successes = 0
		e.failures++
		if errors.Is(e.err, errNotReady) || p.reachesOthers(all, a.Is4()) {
			e.confirmed++
		} else {
			e.confirmed = 0
		}
	}
}

// reachesOthers reports whether at least half of the edges that should answer have done so. The edge on the leader's
// own machine proves nothing: it even answers if that machine is cut off from the internet.
func (p *prober) reachesOthers(all edges, ipv4 bool) bool {
	answered, silent := 0, 0
	for a, e := range all {
		if a.Is4() != ipv4 || address.Of(e.node.Address) == p.self {
			continue
		}
		switch {
		case e.err == nil, errors.Is(e.err, errNotReady):
			answered++
		case !e.down():
			silent++
		}
	}
	return answered >= max(silent, 1)
}

func edgeProblems(snapshot *fsm.Snapshot, all edges) (problems []api.Problem) {
	for _, id := range snapshot.TrustedEdges() {
		n := snapshot.Node(id)
		claimed, accepted := n.PublicAddresses(), snapshot.MemberKey(id).EdgeAddresses.Current
		isNew := func(a netip.Addr) bool { return !slices.Contains(accepted, a) }
		unaccepted := len(accepted) == 0 || slices.ContainsFunc(claimed, isNew)
		if n.PublicEdge() && unaccepted {
			problems = append(problems, wording.EdgeAddressProblem(n.Name, claimed))
		}
	}
	for _, a := range sorted(all) {
		e := all[a]
		inService := !e.down() && e.node.Drain == nil
		if e.failing() && inService {
			problems = append(problems, wording.EdgeProbeProblem(e.node, e.target, e.err))
		}
	}
	return problems
}
