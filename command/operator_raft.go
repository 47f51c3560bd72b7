package command

import (
	"context"
	"flag"
	"fmt"
	"strconv"

	"cube/api"
	"cube/command/cli"
)

func newRaftListPeers(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "operator raft list-peers",
		Synopsis: "List the Raft peers",
		Description: `
Lists the servers in the Raft configuration. Shows which one is the leader, which ones are voters, and when each was
last seen. Works without a leader.`,
		Example: "$ cube operator raft list-peers",
		Flags:   read.Declare,
		Run: cli.ReadAndShow(&read, "listing Raft peers",
			func(ctx context.Context, _ *cli.Session, c api.Cluster, _ []string) ([]api.RaftPeer, error) {
				return c.RaftPeers(ctx)
			}, printPeers),
	}
}

func printPeers(s *cli.Session, f cli.Format, peers []api.RaftPeer) {
	t := cli.NewTable("Name", "ID", "Address", "State", "Voter", "Last Seen")
	t.NoTruncate = []string{"Address"}
	for _, p := range peers {
		state := "follower"
		if p.Leader {
			state = "leader"
		}
		t.Add(p.Name, f.ID(p.ID), p.Address, state, strconv.FormatBool(p.Voter), p.LastSeen)
	}
	s.PrintTable(f, t)
}

func newRaftRecover(m *cli.Meta) *cli.Command {
	var dataDir string
	var yes bool
	return &cli.Command{
		Meta: m, Name: "operator raft recover", Offline: true, ReadsInput: true,
		Synopsis: "Recover a cluster that has lost quorum",
		Description: `
Recovers a cluster that has permanently lost a majority of its servers. Stop the surviving server, run this command on
its machine, restart it, run 'cube operator resume', and then join new servers to it. Changes that were not replicated
to this server are lost.

This command modifies the stopped agent's data directory.`,
		Example: "$ cube operator raft recover -data-dir /var/lib/cube",
		Flags: func(f *flag.FlagSet) {
			f.StringVar(&dataDir, "data-dir", "",
				"The agent's data `directory`. Uses the same default as 'cube agent'.")
			f.BoolVar(&yes, "yes", false, "Do not ask for confirmation.")
		},
		Run: func(_ context.Context, s *cli.Session, _ []string) error {
			if err := s.Confirm(yes, "Are all other servers in this cluster permanently lost?"); err != nil {
				return cli.Failed(err, "recovering the server")
			}
			done, err := s.Recover(dataDir)
			if err != nil {
				return cli.Failed(err, "recovering the server")
			}
			fmt.Fprintln(s.Stdout, cli.PrintableLines(done))
			fmt.Fprintln(s.Stdout, "The cluster starts on hold. To end that, run 'cube operator resume'.")
			return nil
		},
	}
}
