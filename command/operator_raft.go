package command

import (
	"context"
	"flag"
	"fmt"
	"strconv"
	"strings"

	"cube/api"
)

func newRaftListPeers(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "operator raft list-peers",
		synopsis: "List the Raft peers",
		description: `
Lists the servers in the Raft configuration. Shows which one is the leader, which ones are voters, and when each was
last seen. Works without a leader.`,
		example: "$ cube operator raft list-peers",
		flags:   read.declare,
		run: readAndShow(&read, "listing Raft peers",
			func(ctx context.Context, _ *session, c api.Cluster, _ []string) ([]api.RaftPeer, error) {
				return c.RaftPeers(ctx)
			}, printPeers),
	}
}

func printPeers(s *session, f format, peers []api.RaftPeer) {
	t := newTable("Name", "ID", "Address", "State", "Voter", "Last Seen")
	t.noTruncate = []string{"Address"}
	for _, p := range peers {
		state := "follower"
		if p.Leader {
			state = "leader"
		}
		t.add(p.Name, f.id(p.ID), p.Address, state, strconv.FormatBool(p.Voter), p.LastSeen)
	}
	s.printTable(f, t)
}

func newRaftRemovePeer(m *Meta) *command {
	return &command{
		meta: m, name: "operator raft remove-peer", args: "<server>", min: 1, max: 1, predict: predictPeers,
		synopsis: "Remove a failed Raft peer",
		description: `
Removes a permanently failed server from the Raft configuration, so that it no longer counts toward the quorum.
<server> is its name, ID or ID prefix. If a new server has the same name, the name refers to the failed server. To
remove a running server, use 'cube server leave'.`,
		example: "$ cube operator raft remove-peer 8c1d22e0",
		run: func(ctx context.Context, s *session, args []string) error {
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			peers, err := cluster.RaftPeers(ctx)
			if err != nil {
				return failed(err, "listing Raft peers")
			}
			id, err := resolvePeer(peers, args[0])
			if api.CodeOf(err) == api.CodeNotFound { // the server may have been accepted but never become a peer
				id, err = args[0], nil
			}
			if err != nil {
				return failed(err, "removing server %q", args[0])
			}
			_, err = write(ctx, s, func(ctx context.Context, w api.WriteMeta) (struct{}, error) {
				return struct{}{}, cluster.RemovePeer(ctx, id, w)
			})
			if err != nil {
				return failed(err, "removing server %q", args[0])
			}
			fmt.Fprintf(s.Stdout, "Removed server %s\n", printable(id))
			s.print("The server's disk still holds the cluster's keys. If someone else could read the disk, run " +
				"'cube operator trust rotate' and change your secrets.\n")
			return nil
		},
	}
}

// resolvePeer looks up the server to remove by ID, name or ID prefix. Running servers are never matched by name. A dead
// server's replacement may have the same name and must not be removed by accident.
func resolvePeer(peers []api.RaftPeer, nameOrID string) (string, error) {
	var found, running, prefixed []string
	for _, p := range peers {
		switch {
		case p.ID == nameOrID:
			return p.ID, nil
		case p.Name == nameOrID && p.Alive:
			running = append(running, p.ID)
		case p.Name == nameOrID:
			found = append(found, p.ID)
		case nameOrID != "" && strings.HasPrefix(p.ID, nameOrID):
			prefixed = append(prefixed, p.ID)
		}
	}
	if len(found) == 0 && len(running) > 0 {
		return "", api.Errorf(api.CodeConflict, "the server is still running. Run 'cube server leave' on it, "+
			"or remove it by ID (%s)", format{}.id(running[0]))
	}
	if len(found) == 0 {
		found = prefixed
	}
	switch len(found) {
	case 0:
		return "", api.Errorf(api.CodeNotFound, "no Raft peer matches %q. Check 'cube operator raft list-peers'",
			nameOrID)
	case 1:
		return found[0], nil
	}
	return "",
		api.Errorf(api.CodeAmbiguous,
			"%q matches %d servers. Use a full ID from 'cube operator raft list-peers -verbose'", nameOrID, len(found))
}

func newRaftRecover(m *Meta) *command {
	var dataDir string
	var yes bool
	return &command{
		meta: m, name: "operator raft recover", offline: true, readsInput: true,
		synopsis: "Recover a cluster that has lost quorum",
		description: `
Recovers a cluster that has permanently lost a majority of its servers. Stop the surviving server, run this command on
its machine, restart it, and then join new servers to it. Changes that were not replicated to this server are lost.

This command modifies the stopped agent's data directory.`,
		example: "$ cube operator raft recover -data-dir /var/lib/cube",
		flags: func(f *flag.FlagSet) {
			f.StringVar(&dataDir, "data-dir", "",
				"The agent's data `directory`. Uses the same default as 'cube agent'.")
			f.BoolVar(&yes, "yes", false, "Do not ask for confirmation.")
		},
		run: func(_ context.Context, s *session, _ []string) error {
			if err := s.confirm(yes, "Are all other servers in this cluster permanently lost?"); err != nil {
				return failed(err, "recovering the server")
			}
			done, err := s.Recover(dataDir)
			if err != nil {
				return failed(err, "recovering the server")
			}
			fmt.Fprintln(s.Stdout, printableLines(done))
			return nil
		},
	}
}
