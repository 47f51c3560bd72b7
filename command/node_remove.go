package command

import (
	"context"
	"errors"
	"flag"
	"fmt"

	"cube/api"
	"cube/command/cli"
)

// machineRemoval holds the flags of 'cube node remove'.
type machineRemoval struct {
	only       api.Role // empty for all roles
	force, yes bool
}

func newNodeRemove(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var r machineRemoval
	return &cli.Command{
		Meta: m, Name: "node remove", Args: "<machine>", Min: 1, Max: 1, Predict: cli.PredictMachines,
		MayLoseData: true,
		ReadsInput:  true,
		Synopsis:    "Remove a client or server and revoke its access",
		Description: `
Removes a machine from the cluster, whether it is a client, a server or both. If one of its roles can't be removed,
neither is. <machine> is a name, an ID or an ID prefix. If a new machine has the same name as the old one, the name
refers to the old one. With -force, you must specify the ID in that case.

A client is disconnected, and the records of its instances are deleted. It can only rejoin with -new-identity. Its
volumes are not deleted, and Cube recognizes them if it rejoins.

Only an administrator can remove a server, and only if the others still have a quorum. A running server hands over
leadership, and its agent shuts down. To add it again, delete only DATA-DIR/server and start it with -join. Keep
DATA-DIR/client, which holds the machine's volumes.

To retire a running machine, drain it first. To cut off a compromised machine immediately, use -force. Cube replaces
its instances on other nodes. The removed agent stops its local instances as soon as a server rejects the connection,
but don't rely on that if the machine is compromised.`,
		Example: `
$ cube node remove n2
$ cube node remove -force 5e7e850c
$ cube node remove -only server m3`,
		Flags: func(f *flag.FlagSet) {
			read.DeclareData(f)
			f.BoolVar(&r.force, "force", false,
				"Remove the node even if that causes its instances to start on other nodes.")
			f.BoolVar(&r.yes, "yes", false, "Do not ask before removing the server of a running machine.")
			f.Func("only", "Remove only this `role`: client or server.", func(value string) error {
				r.only = api.Role(value)
				if r.only != api.RoleClient && r.only != api.RoleServer {
					return errors.New("must be client or server")
				}
				return nil
			})
		},
		Run: cli.ReadAndShow(&read, "removing %q", r.run, r.print),
	}
}

func (r *machineRemoval) run(ctx context.Context, s *cli.Session, c api.Cluster, args []string) (machine, error) {
	if r.only == api.RoleClient {
		return r.removeClient(ctx, s, c, args[0])
	}
	all, err := listMachines(ctx, c, r.only == api.RoleServer)
	if err != nil {
		return machine{}, err
	}
	m, err := chooseMachine(all, args[0], r.force)
	switch {
	case err != nil:
		return m, err
	case m.Server != nil:
		return m, r.removeServer(ctx, s, c, m)
	case m.NodeView != nil:
		return r.removeClient(ctx, s, c, m.ID)
	case r.only == api.RoleServer:
		return m, api.Errorf(api.CodeNotFound, "no server matches %.40q (name or ID prefix)", args[0])
	}
	return r.removeClient(ctx, s, c, args[0])
}

func (r *machineRemoval) removeClient(ctx context.Context, s *cli.Session, c api.Cluster,
	name string) (machine, error) {
	n, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.NodeView, error) {
		return c.RemoveNode(ctx, name, api.NodeRemoval{Force: r.force}, w)
	})
	return machine{NodeView: n}, err
}

// removeServer removes both roles in one request, so that a refusal leaves both in place.
func (r *machineRemoval) removeServer(ctx context.Context, s *cli.Session, c api.Cluster, m machine) (err error) {
	removal := api.ServerRemoval{Force: r.force}
	if m.NodeView != nil {
		removal.Node = m.ID
	}
	// The user may have meant a dead machine that has been removed already, and whose replacement has the same name.
	if m.running() {
		err = s.Confirm(r.yes, cli.Printable("The machine is still running. Remove "+m.describe()+"?"))
		if err != nil {
			err = fmt.Errorf("the machine with %s is still running: %w", m.describe(), err)
		}
	}
	if err == nil {
		_, err = cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (struct{}, error) {
			return struct{}{}, c.RemovePeer(ctx, m.Server.ID, removal, w)
		})
	}
	if m.NodeView != nil && api.CodeOf(err) == api.CodeForbidden {
		return fmt.Errorf("%w. To remove the node but keep the server, use -only client", err)
	}
	return err
}

func (r *machineRemoval) print(s *cli.Session, _ cli.Format, m machine) {
	s.Print(cli.Printable("Removed "+m.describe()) + "\n")
	if r.only == api.RoleServer && m.running() {
		s.Print("Its agent shuts down in a few seconds. If it also runs a client, restart it now with -client -join HOST and without -server.\n")
	}
	if m.Server != nil {
		s.PrintAdvice("The server's disk still holds the cluster's keys. If someone else could read the disk, run 'cube operator trust rotate' and change your secrets.")
	}
}
