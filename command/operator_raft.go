package command

import (
	"context"
	"flag"
	"fmt"
	"strconv"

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

func newRaftRecover(m *Meta) *command {
	var dataDir string
	var yes bool
	return &command{
		meta: m, name: "operator raft recover", offline: true, readsInput: true,
		synopsis: "Recover a cluster that has lost quorum",
		description: `
Recovers a cluster that has permanently lost a majority of its servers. Stop the surviving server, run this command on
its machine, restart it, run 'cube operator resume', and then join new servers to it. Changes that were not replicated
to this server are lost.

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
			fmt.Fprintln(s.Stdout, "The cluster starts on hold. To end that, run 'cube operator resume'.")
			return nil
		},
	}
}
