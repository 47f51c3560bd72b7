package command

import (
	"context"
	"net"
	"strconv"

	"cube/api"
)

func newServerMembers(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "server members",
		synopsis: "List cluster members",
		description: `
Lists all servers and clients in the gossip pool, with the addresses you can pass to -join. Works without a leader.`,
		example: "$ cube server members",
		flags:   read.declare,
		run: readAndShow(&read, "listing members", func(ctx context.Context, _ *session, c api.Cluster,
			_ []string) ([]api.Member, error) {
			return c.Members(ctx)
		}, printMembers),
	}
}

func printMembers(s *session, f format, members []api.Member) {
	t := newTable("Name", "Address", "Port", "Role", "Status", "Leader", "Version", "Datacenter")
	t.colorColumn(4, s.style.state)
	t.noTruncate, t.optional = []string{"Address"}, []string{"Version"}
	for _, m := range members {
		host, port, err := net.SplitHostPort(m.GossipAddr)
		if err != nil {
			host = m.GossipAddr
		}
		leader := ""
		if m.Role == api.RoleServer {
			leader = strconv.FormatBool(m.Leader)
		}
		t.add(m.Name, host, port, string(m.Role), string(m.Status), leader, m.Version, m.Datacenter)
	}
	s.printTable(f, t)
	for _, m := range members {
		if m.Incompatible != "" && m.Status == api.MemberAlive {
			s.print(printable(m.Name+" is incompatible: "+m.Incompatible) + "\n")
		}
	}
}
