//go:build linux

package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"

	"cube/agent"
	"cube/api"
	"cube/api/rest"
	"cube/command/cli"
)

// uninstaller holds the flags and the plan of 'cube uninstall'.
type uninstaller struct {
	*agent.Installation
	yes, force bool
	losses     []string

	leaving api.Cluster // the server, if it has to leave a cluster
	last    bool        // the cluster ends with this server
}

func newUninstallCommand(m *cli.Meta) cli.Runner {
	var u uninstaller
	var read cli.ReadFlags
	var dataDir string
	return &cli.Command{
		Meta: m, Name: "uninstall", Offline: true, ReadsInput: true,
		Synopsis: "Remove Cube from this machine",
		Description: `
Lists what the agent has added to this machine, asks, and then removes it: the service, instances, images, networks,
firewall rules, the tunnel, the edge process and the state. A server first leaves its cluster. The program and its
configuration files stay. So do the volumes and their trash, except for those that you name with -accept-loss.

If the cluster has other nodes, run 'cube node drain' first, so that the instances move without downtime.

With -json, the command only prints what it has found.`,
		Example: `
$ cube uninstall
$ cube uninstall -accept-loss data_db -yes`,
		Flags: func(f *flag.FlagSet) {
			read.DeclareData(f)
			f.StringVar(&dataDir, "data-dir", "", "The agent's data `directory`, if it is not the default one.")
			f.Func("accept-loss", "`Name` of a volume to delete for good. Can be repeated.", cli.AppendNames(&u.losses))
			f.BoolVar(&u.force, "force", false, "Continue even if the cluster needs this server, or Docker is down.")
			f.BoolVar(&u.yes, "yes", false, "Do not ask for confirmation.")
		},
		Run: func(ctx context.Context, s *cli.Session, _ []string) (err error) {
			const action = "removing Cube"
			if err := read.Check(); err != nil {
				return cli.Failed(err, action)
			}
			u.Installation, err = agent.FindInstallation(ctx, dataDir)
			if err != nil {
				return cli.Failed(err, action)
			}
			if printed, err := read.Emit(s, u.Installation); printed || err != nil {
				return err
			}
			if err := u.run(ctx, s); err != nil {
				return cli.Failed(err, action)
			}
			return nil
		},
	}
}

func (u *uninstaller) run(ctx context.Context, s *cli.Session) error {
	err := u.planServer(ctx)
	if err == nil && u.DockerProblem != "" {
		err = fmt.Errorf("cannot look for containers: %s", u.DockerProblem)
	}
	if err != nil && !u.force {
		return fmt.Errorf("%v. To continue anyway, use -force", err)
	}
	if err := u.CheckConsent(u.losses); err != nil {
		return err
	}
	u.printPlan(s)
	if err := s.Confirm(u.yes, "Remove Cube from this machine?"); err != nil {
		return err
	}
	announce := func(step string) { s.Print("==> " + step + "\n") }
	if u.leaving != nil {
		announce("Leaving the cluster")
		if err := u.leaving.Leave(ctx); err != nil {
			if !u.force {
				return err
			}
			u.leaving = nil // The cluster may still list this server. printResult says so.
		}
	}
	if err := u.Remove(ctx, u.losses, u.force, announce); err != nil {
		return err
	}
	u.printResult(s)
	return nil
}

// planServer returns an error if other machines would suffer from the loss of the server. It only talks to the server
// of this data directory, whichever cluster the user is logged in to.
func (u *uninstaller) planServer(ctx context.Context) error {
	if !u.Server {
		return nil
	}
	if u.ServerPID == 0 {
		others, member, err := u.OtherServers()
		if api.CodeOf(err) == api.CodeIncompatible {
			return errors.New("another build of Cube wrote this server's data, so this one cannot tell whether other servers need it")
		}
		u.last = member && others == 0
		if member && others > 0 {
			return fmt.Errorf("this server is one of %d. Start it, so that it can leave the cluster", others+1)
		}
		return err
	}
	socket, err := agentSocket(u.ServerPID)
	if err != nil {
		return err
	}
	server, err := rest.NewClient(socket)
	if err != nil {
		return err
	}
	nodes, _, err := server.ListNodes(ctx, api.Query{})
	if err != nil {
		return fmt.Errorf("the cluster may need this server to recover: %w", err)
	}
	peers, err := server.RaftPeers(ctx)
	if err != nil || len(peers) > 1 {
		u.leaving = server
		return err
	}
	u.last = true
	for _, n := range nodes {
		if n.ID != u.NodeID && n.Connected {
			return fmt.Errorf("node %s still needs this server, which is the only one. Uninstall the clients first",
				n.Name)
		}
	}
	return nil
}

func (u *uninstaller) printPlan(s *cli.Session) {
	item := func(format string, args ...any) { s.Print("  * " + cli.Printable(fmt.Sprintf(format, args...)) + "\n") }
	s.Print("This removes:\n")
	for _, unit := range u.Services {
		item("the service %s, which is stopped and disabled", unit)
	}
	for _, pid := range u.PIDs() {
		item("the running agent (process %d)", pid)
	}
	if u.Client {
		item("all instances on this machine, with their logs and ephemeral disks")
		item("%s, %s and %s that Cube has added to Docker", cli.CountOf(len(u.Docker.Containers), "container"),
			cli.CountOf(len(u.Docker.Networks), "network"), cli.CountOf(len(u.Docker.Images), "image"))
		item("the edge process, the tunnel and Cube's firewall rules")
	}
	item("the state in %s", u.DataDir)
	if u.last {
		item("THE WHOLE CLUSTER, with its jobs, secrets and keys, because this is its only server")
	} else if u.leaving != nil {
		item("this server from the cluster")
	}
	for _, data := range u.describeData(true) {
		item("FOR GOOD: %s", data)
	}
	for i, data := range u.describeData(false) {
		if i == 0 {
			s.Print("It keeps this data, unless you name the volume with -accept-loss:\n")
		}
		item("%s", data)
	}
	if len(u.Docker.Containers) > 0 && !u.last {
		s.Print(fmt.Sprintf("To move the instances without downtime, first run: cube node drain %.8s\n",
			cli.Printable(u.NodeID)))
	}
}

// describeData lists the volumes that -accept-loss names. If named is false, it lists all other volumes.
func (u *uninstaller) describeData(named bool) (lines []string) {
	add := func(name, line string) {
		if slices.Contains(u.losses, name) == named {
			lines = append(lines, line)
		}
	}
	for _, v := range u.Volumes {
		if v.Trashed {
			add(v.Volume, "earlier data of volume "+v.Volume+", in the trash at "+v.Path)
		} else {
			add(v.Volume, "volume "+v.Volume+", in "+v.Path)
		}
	}
	for _, name := range u.Docker.Volumes {
		add(name, "volume "+name+", in Docker")
	}
	return lines
}

func (u *uninstaller) printResult(s *cli.Session) {
	s.Print("Removed Cube from this machine\n")
	mayStillBeListed := !u.last && u.leaving == nil
	if u.Server && mayStillBeListed {
		s.Print("If the cluster still lists the server, run this on another one: cube node remove NAME\n")
	}
	if u.Client && !u.last {
		s.Print(fmt.Sprintf("Once the node shows as down, run this on a server: cube node remove %.8s\n",
			cli.Printable(u.NodeID)))
	}
	if program, err := os.Executable(); program == "/usr/bin/cube" {
		s.Print("To remove the program and its configuration too, remove the package, as in 'dpkg --purge cube'\n")
	} else if err == nil {
		s.Print("To remove the program too, delete " + cli.Printable(program) + "\n")
	}
}
