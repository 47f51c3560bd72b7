package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"cube/api"
	"cube/command/cli"
	"cube/internal/lib/resticversion"
	"cube/internal/model"
)

// Installer makes machines one cluster. Call Plan, then Reset if there are Removed machines, then Apply, and always
// Close.
type Installer struct {
	Session  *cli.Session
	Machines []*Machine // the first must not be plain
	Packages *Packages
	Password PasswordFunc
	// LogIn returns a client for the cluster with that ID, as an administrator. address is a server that this computer
	// reaches. If there is no such login yet, it calls invite with a name, and uses the result.
	LogIn func(ctx context.Context, cluster, address string,
		invite func(name string) (string, error)) (api.Cluster, error)

	output  sync.Mutex
	paths   []*path
	known   census // that the plan has counted on
	cluster api.Cluster
}

// Plan connects to the machines, checks them and their ports, and gives each its steps. It changes nothing.
func (in *Installer) Plan(ctx context.Context) error {
	for _, m := range in.Machines { // One at a time, because ssh and sudo may ask questions.
		m.say = func(format string, args ...any) {
			in.output.Lock()
			defer in.output.Unlock()
			in.Session.LogStep(false, "%s: %s", m.label(), fmt.Sprintf(format, args...))
		}
		var err error
		m.session, err = openSession(ctx, m.Destination, lockedWriter{&in.output, in.Session.Stderr}, in.Password)
		if err != nil {
			return fmt.Errorf("%s: %w", m.label(), err)
		}
	}
	return in.makePlan(ctx)
}

func (in *Installer) makePlan(ctx context.Context) error {
	if err := onEach(in.Machines, func(m *Machine) error { return m.inspect(ctx, in.Packages) }); err != nil {
		return err
	}
	if err := checkMachines(in.Machines); err != nil {
		return err
	}
	if removed := in.findRemoved(ctx); len(removed) > 0 {
		for _, m := range in.Machines {
			m.Steps = []Step{}
			if slices.Contains(removed, m) {
				m.Steps = []Step{Reset}
			}
		}
		return nil
	}
	if err := in.takeCensus(ctx); err != nil {
		return err
	}
	if err := in.noteLateJoins(ctx); err != nil {
		return err
	}
	plan(in.Machines, in.known, in.Packages.Build)
	return in.checkPorts(ctx)
}

type lockedWriter struct {
	mu *sync.Mutex
	to io.Writer
}

func (w lockedWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.to.Write(p)
}

// Close ends the connections.
func (in *Installer) Close() {
	_ = onEach(in.Machines, func(m *Machine) error {
		if m.session != nil {
			m.session.close()
		}
		return nil
	})
}

// onEach works on all machines at once. It waits for all of them, and returns the error of the first that has failed.
func onEach(machines []*Machine, work func(*Machine) error) error {
	errs := make([]error, len(machines))
	var all sync.WaitGroup
	for i, m := range machines {
		all.Go(func() {
			errs[i] = work(m)
			if errs[i] != nil && m != nil {
				errs[i] = fmt.Errorf("%s: %w", m.label(), errs[i])
			}
		})
	}
	all.Wait()
	return cmp.Or(errs...)
}

// takeCensus asks a server that runs. If none does, it counts those that are named, and join checks that later.
func (in *Installer) takeCensus(ctx context.Context) error {
	named := where(in.Machines, func(m *Machine) bool { return m.ServerID != "" })
	in.known.servers = len(named)
	if slices.ContainsFunc(named, func(m *Machine) bool { return m.running.Version == "" }) {
		return nil // The others may have no majority.
	}
	for _, m := range named[:min(len(named), 1)] {
		var peers []api.RaftPeer
		if err := m.ask(ctx, "cube operator raft list-peers -json", nil, &peers); err != nil {
			return fmt.Errorf("%s: %w", m.label(), err)
		}
		in.known.servers = max(in.known.servers, len(peers))
		names, err := m.session.call(ctx, "cube node status -t '{{range .}}{{println .Name}}{{end}}'", nil)
		if err != nil {
			return fmt.Errorf("%s: %w", m.label(), err)
		}
		in.known.nodes = strings.Fields(names)
	}
	return nil
}

// noteLateJoins asks again the machines that an earlier run may have left about to join. If the census has counted one
// as a server while its own facts are older, the plan would make it a client.
func (in *Installer) noteLateJoins(ctx context.Context) error {
	mayJoin := func(m *Machine) bool { return len(m.Join) > 0 && m.ServerID == "" }
	err := onEach(where(in.Machines, mayJoin), func(m *Machine) error {
		m.InstallFacts = model.InstallFacts{}
		if err := m.readFacts(ctx); err != nil {
			return err
		}
		_, err := m.look(ctx)
		return err
	})
	servers := where(in.Machines, func(m *Machine) bool { return m.ServerID != "" })
	in.known.servers = max(in.known.servers, len(servers))
	return err
}

func (in *Installer) checkPorts(ctx context.Context) error {
	in.paths = pathsOf(in.Machines)
	if err := tryPaths(ctx, in.Machines, in.paths); err != nil {
		return err
	}
	if slices.ContainsFunc(in.paths, (*path).blocksPlan) || in.entry() == nil {
		return fmt.Errorf("%s. Nothing was changed", describeClosed(in.paths))
	}
	return nil
}

// Warnings returns what is wrong, but doesn't stop the plan.
func (in *Installer) Warnings() []string {
	return slices.DeleteFunc([]string{describeClosed(in.paths), describeFewServers(in.Machines, in.known)},
		func(warning string) bool { return warning == "" })
}

// entry returns a server that this computer reaches, and that will run before any other machine joins. It returns nil
// if there is none.
func (in *Installer) entry() *Machine {
	for _, m := range in.Machines {
		if (m.ServerID != "" || m.will(NewCluster)) && addressOf(in.paths, nil, m) != "" {
			return m
		}
	}
	return nil
}

// Upgrades reports whether the plan replaces the package of a member.
func (in *Installer) Upgrades() bool { return len(thatWill(in.Machines, Upgrade)) > 0 }

// Apply carries out the plan, and returns a client for the cluster once all machines work in it.
func (in *Installer) Apply(ctx context.Context) (api.Cluster, error) {
	for _, phase := range []func(context.Context) error{
		in.installPrograms, in.startMembers, in.logIn, in.upgrade, in.join, in.awaitAll,
	} {
		if err := phase(ctx); err != nil {
			return nil, err
		}
	}
	return in.cluster, nil
}

func (in *Installer) installPrograms(ctx context.Context) error {
	err := onEach(thatWill(in.Machines, InstallDocker, InstallRestic), func(m *Machine) error {
		m.say("updating the list of packages")
		offered, err := m.withPackageLock(ctx, "update_lists")
		if err != nil || !m.will(InstallRestic) {
			return err
		}
		if offered == "" {
			return errors.New("its package sources have no restic. On Ubuntu, enable 'universe'")
		}
		return resticversion.Check(offered)
	})
	if err != nil {
		return err
	}
	return onEach(in.Machines, func(m *Machine) error {
		for _, p := range []struct {
			step          Step
			name, command string
		}{
			{InstallDocker, "Docker", "add_docker"},
			{InstallRestic, "restic", "add_restic"},
			{InstallCube, "Cube", "add_cube"},
		} {
			if !m.will(p.step) {
				continue
			}
			m.say("installing %s", p.name)
			if _, err := m.withPackageLock(ctx, p.command); err != nil {
				return fmt.Errorf("failed to install %s: %w", p.name, err)
			}
		}
		return nil
	})
}

// startMembers starts the first server, or the agents that are stopped. Those get their upgrade first, because it may
// be what they need.
func (in *Installer) startMembers(ctx context.Context) error {
	stopped := func(m *Machine) bool { return m.will(Upgrade) && m.running.Version == "" }
	for _, m := range where(in.Machines, stopped) {
		if _, err := m.replacePackage(ctx); err != nil {
			return fmt.Errorf("%s: %w", m.label(), err)
		}
	}
	return onEach(thatWill(in.Machines, NewCluster, Start), func(m *Machine) error {
		if m.will(NewCluster) {
			m.say("starting a new cluster")
			return m.startWith(ctx, "", "")
		}
		m.say("starting its agent")
		_, err := m.session.call(ctx, "start", nil)
		return agentError(err)
	})
}

func (in *Installer) logIn(ctx context.Context) (err error) {
	m := in.entry()
	invite := func(name string) (string, error) {
		var grants []api.Grant
		if err := m.ask(ctx, "cube access list -json", nil, &grants); err != nil {
			return "", err
		}
		name = freeName(name, otherUsers(grants))
		return m.session.call(ctx, "cube access invite -role admin -t '{{.Secret}}' "+cli.ShellQuote(name), nil)
	}
	in.cluster, err = in.LogIn(ctx, m.Cluster, addressOf(in.paths, nil, m), invite)
	if err != nil {
		return fmt.Errorf("failed to log in at %s: %w", m.label(), err)
	}
	return nil
}

// otherUsers returns the names that aren't administrators. An invitation under one of them would promote its holder.
func otherUsers(grants []api.Grant) map[string]bool {
	others := map[string]bool{}
	for _, g := range grants {
		others[g.Who] = true
	}
	for _, g := range grants {
		if g.Role == api.RoleAdmin && g.Namespace == "" && g.Expires.IsZero() {
			delete(others, g.Who)
		}
	}
	return others
}

// upgrade upgrades the running members one at a time, the servers first, and only while all of them are healthy.
func (in *Installer) upgrade(ctx context.Context) error {
	pending := where(in.Machines, func(m *Machine) bool { return m.will(Upgrade) && m.running.Version != "" })
	slices.SortStableFunc(pending, func(a, b *Machine) int { return cmp.Compare(len(b.ServerID), len(a.ServerID)) })
	members := where(in.Machines, func(m *Machine) bool { return m.running.Version != "" || m.will(Start) })
	for _, m := range pending {
		err := onEach(where(members, (*Machine).isMember), func(m *Machine) error { return in.awaitHealth(ctx, m) })
		if err != nil {
			return fmt.Errorf("%w. %s was not upgraded", err, m.label())
		}
		if err := in.upgradeOne(ctx, m); err != nil {
			return fmt.Errorf("%s: %w. No further machine was upgraded", m.label(), err)
		}
	}
	return nil
}

func (in *Installer) upgradeOne(ctx context.Context, m *Machine) error {
	if err := in.noteRestart(ctx, m); err != nil {
		return err
	}
	remarks, err := m.replacePackage(ctx)
	if err != nil {
		return err
	}
	if _, err := m.look(ctx); err != nil {
		return err
	}
	if m.running.Version != "" && !m.has(in.Packages.Build) {
		return fmt.Errorf("the package has not restarted the agent: %s", lastLines(remarks))
	}
	if err := in.awaitHealth(ctx, m); err != nil {
		return err
	}
	m.say("upgraded, and healthy")
	return nil
}

// replacePackage returns what the package's own script has printed. That restarts a running agent, when it is safe.
func (m *Machine) replacePackage(ctx context.Context) (remarks string, _ error) {
	m.say("upgrading")
	if _, err := m.session.call(ctx, "new_cube agent -check -config /etc/cube", nil); err != nil {
		return "", fmt.Errorf("the new version would not start, so it was not installed: %w", err)
	}
	return m.withPackageLock(ctx, "add_cube")
}

// join starts all new roles at once. Two new servers share an invitation, so that neither votes without the other.
func (in *Installer) join(ctx context.Context) error {
	servers := thatWill(in.Machines, JoinAsServer, BecomeServer)
	if len(servers) > 0 && in.known.servers > 0 {
		peers, err := in.cluster.RaftPeers(ctx)
		if err != nil {
			return err
		}
		// An earlier run's invitation may have worked since the plan.
		peers = slices.DeleteFunc(peers, func(p api.RaftPeer) bool {
			return slices.ContainsFunc(servers, func(m *Machine) bool { return len(m.Join) > 0 && m.Name == p.Name })
		})
		if len(peers) > in.known.servers {
			return fmt.Errorf("the cluster has %d servers, and the plan has only counted %d", len(peers), in.known.servers)
		}
	}
	invitations := map[*Machine]string{}
	clients := thatWill(in.Machines, JoinAsClient)
	for _, group := range [][]*Machine{servers, where(clients, (*Machine).willBeEdge),
		where(clients, func(m *Machine) bool { return m.Plain })} {
		invitation, err := in.invite(ctx, group)
		if err != nil {
			return err
		}
		for _, m := range group {
			invitations[m] = invitation
		}
	}
	return onEach(slices.Concat(servers, clients), func(m *Machine) error {
		if err := in.noteRestart(ctx, m); err != nil {
			return err
		}
		m.say("joining the cluster")
		return m.startWith(ctx, addressOf(in.paths, m, in.entry()), invitations[m])
	})
}

// awaitAll also waits for the machines without steps, because an earlier run may have ended here.
func (in *Installer) awaitAll(ctx context.Context) error {
	return onEach(in.Machines, func(m *Machine) error {
		err := in.awaitHealth(ctx, m)
		if err == nil && len(m.Steps) > 0 {
			m.say("ready")
		}
		return err
	})
}

// invite returns an invitation for machines that get the same role, or "" if there are none.
func (in *Installer) invite(ctx context.Context, machines []*Machine) (string, error) {
	if len(machines) == 0 {
		return "", nil
	}
	request := api.NodeInvitationRequest{Role: api.RoleClient, Count: len(machines), Edge: machines[0].willBeEdge()}
	if machines[0].willServe() {
		request.Role, request.Edge = api.RoleServer, false
	}
	created, err := cli.Write(ctx, in.Session,
		func(ctx context.Context, w api.WriteMeta) (*api.NewNodeInvitation, error) {
			return in.cluster.InviteMachines(ctx, request, w)
		})
	if err != nil {
		return "", fmt.Errorf("failed to create an invitation: %w", err)
	}
	return created.Invitation, nil
}
