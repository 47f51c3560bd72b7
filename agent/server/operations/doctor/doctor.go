// Package doctor diagnoses current and potential problems in a cluster. Diagnose is a pure function from facts to
// findings. The server collects the facts.
//
// A healthy cluster must have no findings, so a check reports nothing if the facts it needs are missing. Nodes are not
// trusted: pass their text through shellWord before you put it into a command.
package doctor

import (
	"fmt"
	"hash/crc32"
	"net/netip"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/internal/model"
)

// Facts holds the cluster information that Diagnose uses as input.
type Facts struct {
	Now     time.Time
	Dev     bool               // the cluster is a single agent that was started with -dev
	Status  *api.ClusterStatus // includes all problems, not just the most severe
	Self    string             // ID of the server that collected the facts
	Servers []Machine
	Nodes   []Machine
	Data    []api.VolumeData // the volumes that would be lost with their node
	// FailsOver has the jobs whose data comes back without a person.
	FailsOver map[string]bool
	Tokens    []api.Token
	Routed    bool // true if any job has a route or an exposed port

	ClusterOffset time.Duration // how far the cluster's time is ahead of the clock that measured Machine.Asked
}

// Machine is a server or a node. An agent that has both roles appears once for each role.
type Machine struct {
	ID, Name, Version string
	Gossip            api.MemberStatus // according to the server that collected the facts

	Node   *api.Node    // nil for a server
	Probes []netip.Addr // the peers that the node is asked to contact
	// The following fields are only set for servers.
	Server       api.ServerStatus
	NodeID       string // the node that runs in the same agent, if any
	Incompatible string // see api.Member

	// Facts is nil if the machine was not asked or did not respond. In the latter case, Error says why.
	Facts           *model.MachineFacts
	Error           string
	OutOfTime       bool      // the machine was not asked because the time limit had been reached
	Asked, Answered time.Time // measured on the server that collected the facts
}

// These checks need facts that are costly to collect.
const (
	ImageCheck  = "image"        // nodes contact registries
	TunnelCheck = api.KindTunnel // nodes contact each other
	StoreCheck  = "shared-store" // servers contact the backup stores
)

// TokenCheck is the name of the check whose findings only administrators may see.
const TokenCheck = "token"

type check struct {
	name string
	run  func(*Facts, *findings)
	// production marks checks that are skipped in -dev mode, where the cluster is temporary.
	production bool
}

// checks returns all checks, in the order in which findings of equal severity are listed.
func checks() []check {
	const always, production = false, true
	return []check{
		{"server", statusProblems(api.ProblemServer), always},
		{"node", statusProblems(api.ProblemNode), always},
		{"job", statusProblems(api.ProblemJob), always},
		{"route", statusProblems(api.ProblemRoute), always},
		{"volume", statusProblems(api.ProblemVolume), always},
		{"namespace", statusProblems(api.ProblemNamespace), always},
		{"no-response", checkResponses, always},

		{"voters", checkVoters, production},
		{"shared-machine", checkSharedMachine, production},
		{"server-network", checkServerNetwork, always},
		{StoreCheck, checkSharedStores, always},
		{"replication", checkReplication, always},
		{"version", checkVersions, always},
		{"gossip", checkGossip, always},
		{TunnelCheck, checkTunnels, always},
		{"encryption", checkEncryption, production},
		{"clock", checkClocks, always},

		{api.KindDataDir, checkDataDir, always},
		{"fsync", checkSyncTime, production},
		{"memory", checkMemory, always},
		{"open-files", checkOpenFiles, always},
		{"file-limit", checkFileLimit, production},
		{"conntrack", checkConnectionTracking, always},
		{"kill-mode", checkKillMode, production},
		{"autostart", checkAutostart, production},

		{"docker-version", checkDockerVersion, always},
		{"runc-version", checkRuncVersion, production},
		{"forwarding", checkForwarding, always},
		{"live-restore", checkLiveRestore, production},
		{"log-driver", checkLogDriver, production},
		{"log-shipping", checkLogShipping, always},
		{"storage-driver", checkStorageDriver, production},
		{"cgroups", checkCgroups, production},
		{ImageCheck, checkImages, always},
		{"image-tag", checkMovedTags, always},
		{"image-copies", checkImageCopies, always},

		{"node-name", checkNodeNames, always},
		{"backup", checkBackups, production},
		{"node-loss", checkNodeLoss, production},
		{"single-edge", checkSingleEdge, production},
		{TokenCheck, checkTokens, always},
	}
}

// CheckNames returns an error with CodeInvalid if any of the check names is unknown.
func CheckNames(names []string) error {
	var known []string
	for _, c := range checks() {
		known = append(known, c.name)
	}
	slices.Sort(known)
	for _, name := range names {
		if !slices.Contains(known, name) {
			return api.Errorf(api.CodeInvalid, "unknown check %.40q: must be one of %s", name,
				strings.Join(known, ", "))
		}
	}
	return nil
}

// Diagnose runs all checks except the ignored ones. It doesn't modify f.
func Diagnose(f *Facts, ignore []string) *api.DoctorReport {
	report := &api.DoctorReport{Findings: []api.Problem{}, Servers: len(responding(f.Servers)),
		Nodes: len(responding(f.Nodes))}
	for _, c := range checks() {
		if !c.appliesTo(f) || slices.Contains(ignore, c.name) {
			continue
		}
		found := &findings{check: c.name}
		c.run(f, found)
		report.Findings = append(report.Findings, found.grouped()...)
		report.Checks++
	}
	severities := []api.Severity{api.SeverityError, api.SeverityWarning}
	slices.SortStableFunc(report.Findings, func(a, b api.Problem) int {
		return slices.Index(severities, a.Severity) - slices.Index(severities, b.Severity)
	})
	return report
}

// appliesTo reports whether the check makes sense for the cluster. A production check skips a development agent.
func (c check) appliesTo(f *Facts) bool { return !c.production || !f.Dev }

// Problems runs the selected checks, and returns the findings that belong in the cluster's list of problems: the
// errors, and the warnings about work that isn't being done. The others are advice. f.Status must have no problems.
func Problems(f *Facts, selects func(check string) bool) (problems []api.Problem) {
	for _, c := range checks() {
		if !c.appliesTo(f) || !selects(c.name) {
			continue
		}
		found := &findings{check: c.name}
		c.run(f, found)
		aboutUndoneWork := c.name == "log-shipping" || c.name == "replication"
		for _, p := range found.each {
			if p.Severity == api.SeverityError || aboutUndoneWork {
				problems = append(problems, f.withSubject(p))
			}
		}
	}
	return problems
}

func (f *Facts) withSubject(p api.Problem) api.Problem {
	p.ID = fmt.Sprintf("%s/%s/%08x", p.Kind, p.Name, crc32.ChecksumIEEE([]byte(p.Job+p.Summary)))
	node := slices.IndexFunc(f.Nodes, func(m Machine) bool { return m.Name == p.Name && m.Facts != nil })
	switch {
	case p.Job != "":
		p.Object = api.ProblemJob
		p.Name = p.Job
	case p.Kind == TokenCheck:
		p.Object = api.ProblemToken
	case node >= 0:
		p.Object = api.ProblemNode
		p.NodeID = f.Nodes[node].ID
	default:
		p.Object = api.ProblemServer
	}
	return p
}

// responding returns the machines that reported their facts.
func responding(machines []Machine) (out []*Machine) {
	for i := range machines {
		if machines[i].Facts != nil {
			out = append(out, &machines[i])
		}
	}
	return out
}

// agents returns the responding agents, without duplicates. An agent that has both roles is represented by its server.
func (f *Facts) agents() []*Machine {
	all := responding(f.Servers)
	for _, n := range responding(f.Nodes) {
		if f.serverOf(n) == nil {
			all = append(all, n)
		}
	}
	return all
}

// serverOf returns the responding server that runs in the same agent as the given node, or nil if there is none.
func (f *Facts) serverOf(node *Machine) *Machine {
	for i := range f.Servers {
		if s := &f.Servers[i]; s.NodeID == node.ID && s.Facts != nil {
			return s
		}
	}
	return nil
}

// self returns the server that collected the facts, or nil if its own facts are missing.
func (f *Facts) self() *Machine {
	for _, s := range responding(f.Servers) {
		if s.ID == f.Self {
			return s
		}
	}
	return nil
}
