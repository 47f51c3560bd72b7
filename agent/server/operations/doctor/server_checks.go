package doctor

import (
	"slices"

	"cube/internal/model"
)

// maxBehind is how many log entries a server may lag behind the leader. A busy cluster writes this many in a few
// seconds.
const maxBehind = 10_000

const addServer = "To add servers, name the old and the new machines: 'cube install root@m1 root@m2 root@m3'. By hand, start with 'cube server invite'."

func checkVoters(f *Facts, found *findings) {
	voters := f.Status.Voters
	switch {
	case voters == 1:
		single := warning("Only one server", "If the server fails, nothing can be changed or rescheduled.",
			"Run three servers. "+addServer)
		found.add(single, "", "")
	case voters > 0 && voters%2 == 0:
		even := warning("Even number of servers",
			"The extra server doesn't improve fault tolerance and adds another point of failure.",
			"Run three or five servers. "+addServer+" To remove one, run 'cube node remove -only server NAME'.")
		found.add(even, "", "%d servers, failure tolerance: %d", voters, (voters-1)/2)
	}
}

func checkSharedMachine(f *Facts, found *findings) {
	shared := warning("Servers share a machine", "If that machine fails, the cluster loses its quorum.",
		"Add a server on another machine with 'cube server invite', then remove one of the listed servers with 'cube node remove -only server NAME'.")
	voters := slices.DeleteFunc(responding(f.Servers), func(s *Machine) bool { return !s.Server.Voter })
	count := map[string]int{}
	for _, s := range voters {
		count[s.Facts.BootID]++
	}
	for _, s := range voters {
		n := count[s.Facts.BootID]
		sharesMachine := s.Facts.BootID != "" && n > 1
		if !sharesMachine {
			continue
		}
		losesQuorum := f.Status.Voters-n <= f.Status.Voters/2
		if losesQuorum {
			found.add(shared, s.Name, "")
		}
	}
}

// checkServerNetwork finds followers that can't reach each other. Followers only talk to the leader, so the problem
// goes unnoticed until the next election.
func checkServerNetwork(f *Facts, found *findings) {
	blocked := failure("Servers can't connect to each other",
		"If the leader fails, the other servers may be unable to elect a new one.",
		"Allow TCP port 5556 between all servers, in both directions.")
	servers := responding(f.Servers)
	for _, from := range servers {
		for _, to := range servers {
			if slices.Contains(from.Facts.Unreachable, to.ID) {
				found.add(blocked, from.Name, "can't connect to %s at %s", to.Name, to.Server.Address)
			}
		}
	}
}

// checkSharedStores finds the stores that would stop working under another leader. It skips a store that fails on
// the leader, because the cluster status already reports that.
func checkSharedStores(f *Facts, found *findings) {
	const fix = "Mount the same disk at that path on every server, or use a bucket with access_key_id."
	unusable := failure("Server can't use a backup store", "Backups end when this server becomes the leader.", fix)
	separate := failure("Servers have separate backup directories",
		"After a change of leader, the earlier backups can't be found or restored.", fix)
	servers := responding(f.Servers)
	leader := slices.IndexFunc(servers, func(m *Machine) bool { return m.Server.Leader })
	if leader < 0 {
		return
	}
	for _, want := range servers[leader].Facts.Stores {
		for _, s := range servers {
			i := slices.IndexFunc(s.Facts.Stores, func(o model.StoreFacts) bool { return o.To == want.To })
			if i < 0 || want.Error != "" {
				continue
			}
			got := s.Facts.Stores[i]
			disksKnown := got.Disk != "" && want.Disk != ""
			if got.Error != "" {
				found.add(unusable, s.Name, "%s: %s", got.To, got.Error)
			} else if disksKnown && got.Disk != want.Disk {
				found.add(separate, s.Name, "%s is another directory than on %s", got.To, servers[leader].Name)
			}
		}
	}
}

func checkReplication(f *Facts, found *findings) {
	behind := warning("Server is far behind the leader", "The server can't take over until it has caught up.",
		"If the server has just started, wait. Otherwise, check its disk, its network and 'journalctl -u cube'.")
	for _, s := range f.Servers {
		if s.Server.Behind > maxBehind {
			found.add(behind, s.Name, "%d log entries behind", s.Server.Behind)
		}
	}
}
