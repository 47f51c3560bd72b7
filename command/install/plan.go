package install

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"cube/api"
)

// wantedServers is the smallest number that can lose one. Two are no safer than one, so a cluster never gets two.
const wantedServers = 3

// Step is one thing that the plan does with a machine.
type Step string

// The steps, in the order in which they happen.
const (
	Reset         Step = "reset" // it was removed from the cluster; the other steps are planned after this one
	InstallDocker Step = "install-docker"
	InstallRestic Step = "install-restic"
	InstallCube   Step = "install-cube"
	Start         Step = "start"       // its agent is a member, but doesn't run
	NewCluster    Step = "new-cluster" // as the first server
	Upgrade       Step = "upgrade"     // a member gets the new package
	JoinAsServer  Step = "join-as-server"
	BecomeServer  Step = "become-server" // a client keeps its identity, and is a server too
	JoinAsClient  Step = "join-as-client"
)

func (m *Machine) will(steps ...Step) bool {
	return slices.ContainsFunc(m.Steps, func(s Step) bool { return slices.Contains(steps, s) })
}

// getsRole reports whether the plan starts a server or a client on the machine for the first time.
func (m *Machine) getsRole() bool {
	return m.will(NewCluster, JoinAsServer, BecomeServer, JoinAsClient)
}

// willServe reports whether the machine is a server once the plan is done.
func (m *Machine) willServe() bool {
	return m.ServerID != "" || m.will(NewCluster, JoinAsServer, BecomeServer)
}

// willBeEdge is like willServe.
func (m *Machine) willBeEdge() bool {
	if m.isMember() {
		return m.Edge
	}
	return !m.Plain
}

func where(machines []*Machine, matches func(*Machine) bool) []*Machine {
	return slices.DeleteFunc(slices.Clone(machines), func(m *Machine) bool { return !matches(m) })
}

func thatWill(machines []*Machine, steps ...Step) []*Machine {
	return where(machines, func(m *Machine) bool { return m.will(steps...) })
}

// checkMachines refuses machines that can't become one cluster.
func checkMachines(machines []*Machine) error {
	for i, m := range machines {
		for _, other := range machines[:i] {
			if other.bootID == m.bootID {
				return fmt.Errorf("%s and %s are the same machine: name it once", other.Destination, m.Destination)
			}
			if m.isMember() && other.isMember() && m.Cluster != other.Cluster {
				return fmt.Errorf("%s and %s belong to two clusters, which can't be merged. To give one of them up, run 'cube uninstall' on its machines", other.label(), m.label())
			}
		}
		if err := m.checkUsable(); err != nil {
			return fmt.Errorf("%s: %w", m.label(), err)
		}
	}
	members := where(machines, (*Machine).isMember)
	hasServer := slices.ContainsFunc(members, func(m *Machine) bool { return m.ServerID != "" })
	switch {
	case len(members) > 0 && !hasServer:
		return fmt.Errorf("%s is a client of a cluster. Name one of its servers too", members[0].label())
	case len(members) == 0 && len(machines[0].Join) > 0:
		return fmt.Errorf("%s is set up to join %s. Name a server of that cluster too, or remove join from its files in /etc/cube", machines[0].label(), machines[0].Join[0])
	}
	return nil
}

func (m *Machine) checkUsable() error {
	if m.OtherAgent != 0 {
		return fmt.Errorf("it runs an agent that is not the package's, as process %d. Stop that first", m.OtherAgent)
	}
	if m.isMember() && !m.Configured {
		return fmt.Errorf("it has the data of an agent that was set up by hand, in %s. Install the package by hand, with that agent's configuration, or run 'cube uninstall' there", m.DataDir)
	}
	for _, port := range m.TakenPorts {
		advice := fmt.Sprintf("Stop that program, which 'ss -ltnp sport = :%d' names there", port)
		if !slices.Contains(m.WebPorts, port) {
			return fmt.Errorf("another program listens on port %d. %s", port, advice)
		}
		if m.willBeEdge() {
			return fmt.Errorf("another program listens on port %d. %s. If the machine needn't take visitors, add it with -client", port, advice)
		}
	}
	return nil
}

// census is what the cluster has, also on machines that aren't named.
type census struct {
	servers int
	nodes   []string // their names
}

// plan gives each machine its steps and its name. The machines must have passed checkMachines, and the first must not
// be plain.
func plan(machines []*Machine, known census, build Build) {
	servers := known.servers
	// A client that is no edge was added as a plain one, perhaps because it mustn't have a server's secrets.
	candidates := where(machines, func(m *Machine) bool { return !m.Plain && m.willBeEdge() && m.ServerID == "" })
	added := max(wantedServers-servers, 0)
	if len(candidates) < added {
		added = max(1-servers, 0)
	}
	names := map[string]bool{"localhost": true}
	for _, name := range known.nodes {
		names[name] = true
	}
	for _, m := range where(machines, (*Machine).isMember) {
		names[m.Name] = true
	}
	for _, m := range machines {
		role := m.roleStep(slices.Contains(candidates[:added], m))
		if servers == 0 && m == machines[0] {
			role = NewCluster
		}
		m.Steps = m.stepsFor(role, build)
		if !m.isMember() {
			m.Name = freeName(m.Name, names)
		}
	}
}

// describeFewServers explains a plan that leaves enough machines without three servers, or returns "".
func describeFewServers(machines []*Machine, known census) string {
	servers := known.servers + len(thatWill(machines, NewCluster, JoinAsServer, BecomeServer))
	nodes := len(known.nodes) + len(thatWill(machines, NewCluster, JoinAsServer, JoinAsClient))
	if servers >= wantedServers || nodes < wantedServers {
		return ""
	}
	return "the cluster has fewer than three servers, so it can't lose one. For three, name three machines that are not plain clients"
}

// roleStep returns "" if the machine keeps its roles.
func (m *Machine) roleStep(asServer bool) Step {
	switch {
	case asServer && m.isMember():
		return BecomeServer
	case asServer:
		return JoinAsServer
	case m.isMember():
		return ""
	}
	return JoinAsClient
}

func (m *Machine) stepsFor(role Step, build Build) []Step {
	steps := []Step{}
	add := func(step Step, needed bool) {
		if needed {
			steps = append(steps, step)
		}
	}
	runsTasks := m.Client || !m.isMember()
	stopped := m.isMember() && m.running.Version == ""
	add(InstallDocker, runsTasks && !m.Docker)
	add(InstallRestic, !m.hasRestic)
	add(InstallCube, !m.isMember() && !m.has(build))
	add(Start, stopped && role == "")
	add(Upgrade, m.isMember() && !m.has(build))
	add(role, role != "")
	return steps
}

// freeName returns a valid name that isn't taken, and takes it. Many providers give all machines the same host name.
func freeName(name string, taken map[string]bool) string {
	if api.CheckAgentName(name) != nil || name == "" {
		name = "node"
	}
	free := name
	for i := 2; taken[free]; i++ {
		free = fmt.Sprintf("%s-%d", name, i)
	}
	taken[free] = true
	return free
}

// Describe returns the machine's line of the plan.
func (m *Machine) Describe(build Build) (label, text string) {
	var programs, parts []string
	for _, step := range m.Steps {
		switch step {
		case InstallDocker:
			programs = append(programs, "Docker")
		case InstallRestic:
			programs = append(programs, "restic")
		case InstallCube:
			programs = append(programs, "Cube "+build.String())
		default:
			parts = append(parts, m.describeStep(step, build))
		}
	}
	if len(programs) > 0 {
		parts = slices.Insert(parts, 0, "install "+strings.Join(programs, ", "))
	}
	label = m.label()
	if m.Name != label {
		label += " (" + m.Name + ")"
	}
	return label, cmp.Or(strings.Join(parts, "; "), "nothing to do")
}

func (m *Machine) describeStep(step Step, build Build) string {
	switch step {
	case Reset:
		return "it was removed: drop its old identity and instances, keep its volumes, and let it rejoin"
	case Start:
		return "start its agent"
	case NewCluster:
		return "start a new cluster"
	case Upgrade:
		if m.running.Version != "" && m.running.compare(build) == 0 { // dpkg was interrupted.
			return "finish the upgrade to " + build.String()
		}
		return fmt.Sprintf("upgrade from %s to %s", cmp.Or(m.running.String(), m.installed.String(), "an unfinished installation"), build)
	case JoinAsServer:
		return "join as a server"
	case BecomeServer:
		return "become a server too, while its tasks keep running"
	}
	if m.Plain {
		return "join as a plain client"
	}
	return "join as a client and an edge"
}

// config returns the file that gives the machine its new role. join and invitation are empty for a new cluster.
func (m *Machine) config(join, invitation string) (name, text string) {
	text = "# Written by 'cube install'.\n"
	if join != "" {
		text += fmt.Sprintf("join   = [%q]\ninvite = %q\n", join, invitation)
	}
	if m.will(BecomeServer) { // This file comes after join.hcl, which may be the user's own.
		return "join_server.hcl", text + "server { enabled = true }\n"
	}
	if m.Name != m.HostName {
		text += fmt.Sprintf("name   = %q\n", m.Name)
	}
	return "join.hcl", text + fmt.Sprintf("server { enabled = %t }\nclient { enabled = true }\nedge { enabled = %t }\n",
		m.willServe(), m.willBeEdge())
}
