package convert

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl/v2/hclsyntax"

	"cube/api"
)

type nomadPort struct {
	label string
	node  *node
	used  bool // true once assigned to a task
}

// readNetwork reads the ports defined by a group or, in legacy job files, by a task.
func (r *reader) readNetwork() []nomadPort {
	if mode, ok := r.constant("mode"); ok && mode != "bridge" {
		r.drop(r.line, r.path+".mode", bridgeOnly, "define each port")
	}
	r.skip("mbits")
	var ports []nomadPort
	for _, b := range r.blocks("port") {
		if len(b.Labels) != 1 {
			continue
		}
		p := r.open(b, r.path+".port."+short(b.Labels[0]))
		out := &node{key: "port", label: portName(b.Labels[0]), origin: p.line, isBlock: true, what: p.path}
		p.copy(out, "static to -ignore_collision")
		if strings.HasPrefix(out.text("to"), "-") {
			// In Nomad, "to = -1" makes the container port match the host port. Cube does that by default.
			out.remove(map[*node]bool{out.find("to"): true})
		}
		// Only a static port becomes public. Callers still find a dynamic port through its service.
		if out.find("static") != nil {
			out.attr("public", strconv.FormatBool(b.Body.Attributes["host_network"] == nil), p.line)
		}
		p.reportUnused()
		ports = append(ports, nomadPort{label: b.Labels[0], node: out})
	}
	return ports
}

const bridgeOnly = "containers always use Docker's bridge network with published ports"

// listeners guesses which task owns each port that is not listed in a driver config (only the Docker driver lists
// ports). It prefers a task with a service on the port and falls back to the group's main task.
func listeners(ports []nomadPort, tasks []*hclsyntax.Block) map[string]*hclsyntax.Block {
	out := map[string]*hclsyntax.Block{}
	for _, p := range ports {
		out[p.label] = mainTask(tasks)
		for _, task := range tasks {
			for _, inner := range task.Body.Blocks {
				port, _ := plainAttribute(inner, "port")
				if inner.Type == "service" && port == p.label {
					out[p.label] = task
				}
			}
		}
	}
	for _, task := range tasks {
		for _, inner := range task.Body.Blocks {
			if a := inner.Body.Attributes["ports"]; inner.Type == "config" && a != nil {
				labels, _ := plainTexts(a.Expr)
				for _, label := range labels {
					delete(out, label)
				}
			}
		}
	}
	return out
}

// writePorts adds the task's own ports and the group ports that it uses. In a single-task group, the task gets all of
// the group's ports.
func (t *nomadTask) writePorts() {
	for i, p := range t.group.ports {
		listens := t.group.listeners[p.label]
		isListener := listens != nil && listens.Body == t.body
		usesPort := slices.Contains(t.ports, p.label) || isListener
		if t.group.singleTask || usesPort {
			t.group.ports[i].used = true
			t.out.children = append(t.out.children, p.node.clone())
		}
	}
	for _, p := range t.ownPorts {
		t.out.children = append(t.out.children, p.node)
	}
	for _, p := range t.portMap {
		if port := t.port(p.key); port != nil {
			port.attr("to", p.value, p.line).named(t.path + ".config.port_map")
		}
	}
	for _, label := range t.ports {
		if t.port(label) == nil {
			t.warn(t.line, t.path+".config.ports", "the group does not define port "+short(label), "")
		}
	}
}

// addUDPPorts adds a UDP port for each static port that probably needs one. Nomad publishes each port for both TCP and
// UDP, and a job doesn't say which one the program uses. So addUDPPorts guesses from the port's label and numbers. It
// must be called once the task has all of its ports.
func (t *nomadTask) addUDPPorts() {
	tcp := strings.Fields(`http https web www ui api admin db metrics grpc rpc tcp ssh smtp redis postgres mysql amqp
		22 25 80 3000 3306 5432 5672 6379 8000 8080 9090 27017`)
	udp := strings.Fields(`udp dns ntp snmp syslog statsd quic wireguard serf gossip 53 123 161 514 8125 51820`)
	for _, port := range slices.Clone(t.out.children) {
		if port.key != "port" {
			continue
		}
		static, _ := strconv.Atoi(port.text("static"))
		t.warnIfEdgePort(port, static)
		hints := strings.FieldsFunc(strings.ToLower(port.label), func(r rune) bool { return r == '-' || r == '_' })
		hints = append(hints, port.text("static"), port.text("to"))
		suggests := func(list []string) bool {
			return slices.ContainsFunc(hints, func(hint string) bool { return slices.Contains(list, hint) })
		}
		label := port.label + "-udp"
		switch {
		case suggests(udp) && port.find("static") != nil && t.port(label) == nil:
			twin := port.clone()
			twin.label = label
			twin.attr("protocol", quote(api.PortUDP), port.origin)
			t.out.children = append(t.out.children, twin)
		case suggests(udp) || !suggests(tcp):
			t.warn(port.origin, cmp.Or(port.what, t.path),
				"Nomad publishes a port for TCP and UDP, but this one is only TCP", `if the program uses UDP, add a port with protocol = "udp"`)
		}
	}
}

// port returns the task's port with the given label, or nil if there is none.
func (t *nomadTask) port(label string) *node {
	for _, c := range t.out.children {
		if c.key == "port" && c.label == portName(label) {
			return c
		}
	}
	return nil
}

// portOf returns the label of the port used by a service or check. The port can be given as a label or as a container
// port number.
func (t *nomadTask) portOf(port string, line int) string {
	number, err := strconv.Atoi(port)
	if err != nil || t.port(port) != nil {
		return port
	}
	for _, c := range t.out.children {
		if c.key == "port" && c.text("to") == port {
			return c.label
		}
	}
	label := portLabel("", number)
	t.out.block("port", label, line).attr("to", port, line)
	return label
}

// warnIfEdgePort records a finding for a TCP port block whose static port is one that edge nodes use.
func (c *conversion) warnIfEdgePort(port *node, static int) {
	if static == 80 || static == 443 {
		c.annotate(port, port.origin, port.what, "edge nodes use port "+strconv.Itoa(static)+
			" themselves, so the task can't run on them",
			`to serve HTTP through the edge, remove "static" and add a route`)
	}
}
