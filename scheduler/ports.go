package scheduler

import (
	"cmp"
	"strconv"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

type nodePort struct{ node, port int }

// dynamicPorts is the number of host ports that can be assigned dynamically.
const dynamicPorts = api.MaxDynamicPort - api.MinDynamicPort + 1

// requirePort filters out the nodes on which a static port, or any port of its range, is not available.
func (r *request) requirePort(p api.Port) {
	name := strconv.Itoa(p.Static)
	if p.Count > 0 {
		name += "-" + strconv.Itoa(p.Static+p.Count-1)
	}
	routed := len(p.WebPorts("")) > 0 && (r.job.HasRoutes() || r.view.state.ServesRoutes(r.job.Name))
	keptByEdge := func(node int) bool { return routed && r.view.nodes[node].EdgePortIn(p) != 0 }
	keptByAgent := func(node int) bool { return r.view.nodes[node].AgentPortIn(p) != 0 }
	r.others = append(r.others, filter{
		Filter: api.Filter{Kind: api.FilterPort, Name: name},
		passes: func(node int) bool {
			return !keptByEdge(node) && r.view.firstTaken(node, p) == 0 && !keptByAgent(node)
		},
		seen: func(node int) api.Reason {
			if keptByAgent(node) {
				return reason.PortAgent.New()
			}
			if keptByEdge(node) {
				return reason.PortEdge.New()
			}
			port := r.view.firstTaken(node, p)
			wait := r.view.state.Quarantine(node, port)
			if wait <= 0 {
				return cmp.Or(r.view.taken[nodePort{node, port}], reason.PortHeld).New()
			}
			holder := r.view.state.PortHolder(node, port)
			if holder == "" {
				return reason.PortForeign.New(wait)
			}
			_, job, ok := reason.PortHolder.Parse(holder)
			mayNameHolder := ok && model.NameSeenBy(r.job.Name, job) != model.HiddenName
			if !mayNameHolder {
				holder = reason.PortHeld.New()
			}
			return reason.PortRetry.New(holder, wait)
		},
	})
}

// firstTaken returns the first of p's static ports that is not available on the node, or 0.
func (v *view) firstTaken(node int, p api.Port) int {
	for port := range p.StaticPorts() {
		if !v.portFree(node, port) {
			return port
		}
	}
	return 0
}

// portFree reports whether the given host port is available on the node.
func (v *view) portFree(node, port int) bool {
	return !v.state.PortHeld(node, port) && v.state.Quarantine(node, port) == 0 && v.taken[nodePort{node, port}] == ""
}

// bind selects a host port for each of the task's ports but does not reserve them. Static ports must be free. ok is
// false if there are not enough free dynamic ports.
//
// The dynamic port search resumes after the last port assigned on the node, and its initial position varies by node and
// plan. This avoids immediate port reuse, which could send an old instance's traffic to a new one.
func (v *view) bind(node int, ports []api.Port) (bindings []api.PortBinding, ok bool) {
	if len(ports) == 0 {
		return nil, true
	}
	bindings = make([]api.PortBinding, len(ports))
	cursor := v.portCursor[node]
	if cursor == 0 {
		cursor = 1 + int32(mix64(v.hash[node]^v.base*goldenRatio64)%dynamicPorts)
	}
	for i, p := range ports {
		host := p.Static
		if host == 0 {
			host, cursor = v.search(node, cursor, ports, bindings[:i])
			if host == 0 {
				return nil, false
			}
		}
		to := p.To
		if to == 0 {
			to = host
		}
		bindings[i] = api.PortBinding{Label: p.Label, Host: host, To: to, Count: p.Count}
	}
	v.portCursor[node] = cursor
	return bindings, true
}

// search scans for a free dynamic port, starting at cursor, wrapping around and skipping the instance's own ports. It
// returns the port, or 0 if none is free, and the updated cursor.
func (v *view) search(node int, cursor int32, own []api.Port, bound []api.PortBinding) (port int, next int32) {
	// The first round skips the well-known ports. The second round tries only those.
	for tried := range 2 * dynamicPorts {
		port = api.MinDynamicPort - 1 + int(cursor)
		cursor = cursor%dynamicPorts + 1
		lastResort := tried >= dynamicPorts
		if wellKnown(port) == lastResort && v.portFree(node, port) && !ownsPort(port, own, bound) {
			return port, cursor
		}
	}
	return 0, cursor
}

// wellKnown reports whether a port in the dynamic range is the default of a popular program. Such ports are assigned
// last, so that they are still free when a job asks for one.
func wellKnown(port int) bool {
	switch port {
	case 21027, 22000, // Syncthing
		24224,        // Fluentd
		25565, 25575, // Minecraft
		25672,        // RabbitMQ
		25826,        // collectd
		26257,        // CockroachDB
		26379,        // Redis Sentinel
		26656, 26657, // CometBFT
		27015, 27016, // Steam
		27017, 27018, 27019, // MongoDB
		28015, 29015, // RethinkDB
		29092, // Kafka
		29418, // Gerrit
		30033, // TeamSpeak
		30303: // Ethereum
		return true
	}
	return false
}

func ownsPort(port int, own []api.Port, bound []api.PortBinding) bool {
	for _, p := range own {
		if p.Holds(port) {
			return true
		}
	}
	for _, b := range bound {
		if b.Host == port {
			return true
		}
	}
	return false
}

// freeDynamicPorts counts the node's free dynamic ports, up to limit.
func (v *view) freeDynamicPorts(node, limit int) int {
	n := 0
	for port := api.MinDynamicPort; port <= api.MaxDynamicPort && n < limit; port++ {
		if v.portFree(node, port) {
			n++
		}
	}
	return n
}
