package command

import (
	"context"
	"net"
	"strconv"

	"cube/api"
	"cube/command/cli"
)

func newServerMembers(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "server members",
		Synopsis: "List cluster members",
		Description: `
Lists all servers and clients in the gossip pool, with the addresses you can pass to -join. Works without a leader.`,
		Example: "$ cube server members",
		Flags:   read.Declare,
		Run: cli.ReadAndShow(&read, "listing members",
			func(ctx context.Context, _ *cli.Session, c api.Cluster, _ []string) ([]api.Member, error) {
				return c.Members(ctx)
			}, printMembers),
	}
}

func printMembers(s *cli.Session, f cli.Format, members []api.Member) {
	t := cli.NewTable("Name", "Address", "Port", "Role", "Status", "Leader", "Version", "Datacenter")
	t.ColorColumn(4, s.Style.State)
	t.NoTruncate = []string{"Address"}
	t.Optional = []string{"Version"}
	for _, m := range members {
		host, port, err := net.SplitHostPort(m.GossipAddr)
		if err != nil {
			host = m.GossipAddr
		}
		leader := ""
		if m.Role == api.RoleServer {
			leader = strconv.FormatBool(m.Leader)
		}
		t.Add(m.Name, host, port, string(m.Role), string(m.Status), leader, m.Version, m.Datacenter)
	}
	s.PrintTable(f, t)
	for _, m := range members {
		if m.Incompatible != "" && m.Status == api.MemberAlive {
			s.Print(cli.Printable(m.Name+" is incompatible: "+m.Incompatible) + "\n")
		}
	}
}
