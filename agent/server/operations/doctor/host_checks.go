package doctor

import "cube/api"

const (
	mib = 1 << 20
	gib = 1 << 30

	// minFileLimit is the kernel's default hard limit. A server also needs a connection for each node.
	minFileLimit = 4096
)

func size(bytes uint64) string { return api.FormatMiB(int64(bytes / mib)) }

func checkMemory(f *Facts, found *findings) {
	low := warning("Machine is almost out of memory", "The kernel may kill instances or the agent.",
		"Find the largest processes with 'ps -eo rss,comm --sort=-rss'. Stop them, move instances, or add memory.")
	for _, m := range f.agents() {
		if memory := m.Facts.Memory; memory.Above(95) && memory.Free() < 2*gib {
			found.add(low.urgentIf(memory.Above(98)), m.Name, "%s of %s available", size(memory.Free()),
				size(memory.Total))
		}
	}
}

// raiseFileLimit returns the fix for an agent that needs more open files.
func raiseFileLimit(m *Machine) string {
	if m.Facts.Unit.Name == "" {
		return "Run 'ulimit -n 1048576' as root before you start the agent. With systemd, set LimitNOFILE=1048576."
	}
	return editUnit(m, "LimitNOFILE=1048576") + " Then restart the agent."
}

func checkOpenFiles(f *Facts, found *findings) {
	for _, m := range f.agents() {
		if files := m.Facts.Files; files.Above(80) {
			exhausted := warning("Agent is close to its open file limit",
				"At the limit, the agent can't accept connections or open files.", raiseFileLimit(m))
			found.add(exhausted.urgentIf(files.Above(95)), m.Name, "%d of %d in use", files.Used, files.Total)
		}
	}
}

func checkFileLimit(f *Facts, found *findings) {
	for _, m := range f.agents() {
		need := uint64(minFileLimit)
		isServer := m.Node == nil
		if isServer {
			need = max(need, 2*uint64(len(f.Nodes))) // all nodes may connect to one server
		}
		if limit := m.Facts.Files.Total; limit > 0 && limit < need {
			low := warning("Open file limit is low", "The agent can run out of file descriptors under load.",
				raiseFileLimit(m))
			found.add(low, m.Name, "the limit is %d (should be at least %d)", limit, need)
		}
	}
}

func checkConnectionTracking(f *Facts, found *findings) {
	full := warning("Connection tracking table is almost full", "When the table is full, the kernel drops packets.",
		"Double the limit with 'sysctl -w net.netfilter.nf_conntrack_max=NUMBER', and save it in /etc/sysctl.d.")
	for _, m := range f.agents() {
		if table := m.Facts.Connections; table.Above(80) {
			found.add(full.urgentIf(table.Above(95)), m.Name, "%d of %d entries in use", table.Used, table.Total)
		}
	}
}
