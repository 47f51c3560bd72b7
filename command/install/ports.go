package install

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"cube/api/brief"
)

// The agents' default ports. See "Ports to open" in the guide to networking.
const (
	rpcPort    = 5556
	gossipPort = 5557
	tunnelPort = 5558
)

type port struct {
	number int
	udp    bool
}

func (p port) String() string {
	if p.udp {
		return fmt.Sprint(p.number, "/udp")
	}
	return fmt.Sprint(p.number, "/tcp")
}

// path is the way from one machine to another. from is nil for the user's computer.
type path struct {
	from, to *Machine
	ports    []port
	// required is unset if the cluster works without the path.
	required bool

	probes  []Probe // for each address of to, one for each port
	open    []bool
	address string // of to; the one with the fewest closed ports
	closed  []port
}

// pathsOf returns the paths that the plan's new roles need, and those from the computer to each server.
func pathsOf(machines []*Machine) (paths []*path) {
	for _, to := range machines {
		if to.willServe() {
			// The command needs one server, and the others when that one fails.
			paths = append(paths, &path{to: to, ports: []port{{number: rpcPort}}, required: to.will(NewCluster)})
		}
		if to.willBeEdge() && !to.isMember() {
			web := &path{to: to}
			for _, number := range to.WebPorts {
				web.ports = append(web.ports, port{number: number})
			}
			paths = append(paths, web)
		}
		for _, from := range machines {
			if from != to && (from.getsRole() || to.getsRole()) {
				// A plain client may be behind NAT.
				paths = append(paths, &path{from: from, to: to, ports: to.clusterPorts(), required: !to.Plain})
			}
		}
	}
	return paths
}

func (m *Machine) clusterPorts() (ports []port) {
	if m.willServe() {
		ports = append(ports, port{number: rpcPort})
	}
	ports = append(ports, port{number: gossipPort}, port{number: gossipPort, udp: true})
	if m.Client || !m.isMember() {
		ports = append(ports, port{number: tunnelPort, udp: true})
	}
	return ports
}

// tryPaths finds out which ports of the paths are closed. It leaves nothing behind on the machines.
func tryPaths(ctx context.Context, machines []*Machine, paths []*path) error {
	prefix := "cube-" + rand.Text() + "-"
	for i, p := range paths {
		p.addProbes(fmt.Sprint(prefix, i))
	}
	err := onEach(machines, func(m *Machine) error { return m.listen(ctx, prefix) })
	if err != nil {
		return err
	}
	err = onEach(append([]*Machine{nil}, machines...), func(m *Machine) error { return tryFrom(ctx, m, paths) })
	if err != nil {
		return err
	}
	return onEach(machines, func(m *Machine) error {
		heard, err := m.session.call(ctx, `stop_listening; cat "$dir/heard"`, nil)
		for _, p := range paths {
			if p.to == m {
				p.settle(strings.Fields(heard))
			}
		}
		return err
	})
}

func (p *path) addProbes(marker string) {
	for _, address := range p.to.addresses {
		for _, port := range p.ports {
			probe := Probe{Address: address, Port: port.number}
			if port.udp {
				probe.Marker = fmt.Sprint(marker, "-", len(p.probes))
			}
			p.probes = append(p.probes, probe)
		}
	}
}

func (m *Machine) listen(ctx context.Context, prefix string) error {
	words := []string{"listen", prefix}
	if m.running.Version == "" { // Otherwise, its agent might be restarting, and need its ports.
		words = append(words, strconv.Itoa(gossipPort))
	}
	if m.willServe() && (m.ServerID == "" || m.running.Version == "") {
		words = append(words, strconv.Itoa(rpcPort))
	}
	if m.willBeEdge() && !m.isMember() {
		for _, number := range m.WebPorts {
			words = append(words, strconv.Itoa(number))
		}
	}
	out, err := m.session.call(ctx, strings.Join(words, " ")+`; cat "$dir/heard"`, nil)
	if err == nil && !strings.HasPrefix(out, listeningLine) {
		err = errors.New(lastLines(out))
	}
	if err != nil {
		return fmt.Errorf("failed to try its ports: %w", err)
	}
	return nil
}

// tryFrom sends the probes of all paths that begin at a machine, or at this computer if m is nil.
func tryFrom(ctx context.Context, m *Machine, all []*path) error {
	paths := slices.DeleteFunc(slices.Clone(all), func(p *path) bool { return p.from != m })
	var probes []Probe
	for _, p := range paths {
		probes = append(probes, p.probes...)
	}
	var open []bool
	if m == nil {
		open = Try(ctx, probes)
	} else {
		input, _ := json.Marshal(probes) // This can't fail.
		if err := m.ask(ctx, "new_cube install-helper try", input, &open); err != nil {
			return err
		}
	}
	if len(open) != len(probes) {
		return errors.New("failed to try the other machines' ports")
	}
	for _, p := range paths {
		p.open, open = open[:len(p.probes)], open[len(p.probes):]
	}
	return nil
}

// settle chooses the path's address, given the markers that have arrived at its end.
func (p *path) settle(heard []string) {
	for k, address := range p.to.addresses {
		var closed []port
		for i, port := range p.ports {
			at := k*len(p.ports) + i
			if !p.open[at] && !slices.Contains(heard, p.probes[at].Marker) {
				closed = append(closed, port)
			}
		}
		if k == 0 || len(closed) < len(p.closed) {
			p.address, p.closed = address, closed
		}
	}
}

// blocksPlan reports whether the plan needs a port of the path that is closed.
func (p *path) blocksPlan() bool { return p.required && len(p.closed) > 0 }

// target names the path's end, with the address that was tried.
func (p *path) target() string {
	if p.address == p.to.label() {
		return p.address
	}
	return fmt.Sprintf("%s (%s)", p.to.label(), p.address)
}

// describeClosed names all closed ports, and what to do about them. It returns "" if there are none.
func describeClosed(paths []*path) string {
	type key struct{ to, ports string }
	var order []key
	sources := map[key][]string{}
	for _, p := range paths {
		if len(p.closed) == 0 {
			continue
		}
		k := key{p.target(), strings.Trim(fmt.Sprint(p.closed), "[]")}
		if sources[k] == nil {
			order = append(order, k)
		}
		source := "this computer"
		if p.from != nil {
			source = p.from.label()
		}
		sources[k] = append(sources[k], source)
	}
	if len(order) == 0 {
		return ""
	}
	var sentences []string
	for _, k := range order {
		sentences = append(sentences, fmt.Sprintf("%s is closed to %s on %s", k.to, brief.List(sources[k], 5),
			strings.ReplaceAll(k.ports, " ", ", ")))
	}
	return strings.Join(sentences, "; ") +
		". Open those ports in your provider's firewall, and in the machine's own if it has one"
}

// addressOf returns the address at which a server was reached from a machine, or from this computer if from is nil. It
// returns "" if it wasn't.
func addressOf(paths []*path, from, server *Machine) (address string) {
	for _, p := range paths {
		if p.from == from && p.to == server && p.ports[0].number == rpcPort && len(p.closed) == 0 {
			address = cmp.Or(address, p.address)
		}
	}
	return address
}
