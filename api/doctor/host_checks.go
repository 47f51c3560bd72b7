package doctor

import (
	"iter"
	"slices"
	"time"

	"cube/api"
)

const (
	mib = 1 << 20
	gib = 1 << 30

	// An SSD syncs in a few milliseconds, and an idle hard disk in 10 to 20.
	slowSync   = 25 * time.Millisecond
	urgentSync = 250 * time.Millisecond

	// minFileLimit is the kernel's default hard limit. A server also needs a connection for each node.
	minFileLimit = 4096
)

// disks yields each file system of each agent once.
func (f *Facts) disks() iter.Seq2[*Machine, api.DiskFacts] {
	return func(yield func(*Machine, api.DiskFacts) bool) {
		for _, m := range slices.Concat(responding(f.Servers), responding(f.Nodes)) {
			var reported []api.DiskFacts
			if s := f.serverOf(m); s != nil {
				reported = s.Facts.Disks
			}
			for _, d := range m.Facts.Disks {
				same := func(other api.DiskFacts) bool { return other.Mount == d.Mount }
				if !slices.ContainsFunc(reported, same) && !yield(m, d) {
					return
				}
			}
		}
	}
}

func size(bytes uint64) string { return api.FormatMiB(int64(bytes / mib)) }

func checkDataDir(f *Facts, found *findings) {
	unwritable := failure("Data directory is not writable", "The agent can't save its state.",
		"Free up space, or look for disk errors with 'dmesg'. Then check that the agent's user owns the directory.")
	volatile := failure("Data directory is in memory", "The agent loses its identity and all its data in a reboot.",
		"Stop the agent, copy the directory to a disk with 'cp -a', and set data_dir to the new location.")
	for _, m := range f.agents() {
		if m.Facts.WriteError != "" {
			found.add(unwritable, m.Name, "%s", m.Facts.WriteError)
		}
		if disks := m.Facts.Disks; len(disks) > 0 && disks[0].InMemory && !f.Dev {
			found.add(volatile, m.Name, "%s", disks[0].Mount)
		}
	}
}

// checkDiskSpace considers both the share and the amount of free space. A tenth of a large disk lasts a long time, and
// a small disk can be mostly empty.
func checkDiskSpace(f *Facts, found *findings) {
	full := warning("Disk is almost full",
		"With a full disk, a server can't store changes, and a node can't pull images or start instances.",
		"Find what uses the space with 'du -xh -d 2 PATH | sort -h' and 'docker system df', or enlarge the disk.")
	for m, d := range f.disks() {
		if free := d.Space.Free(); d.Space.Above(90) && free < 50*gib {
			found.add(full.urgentIf(d.Space.Above(97) && free < 5*gib), m.Name, "%s of %s free on %s", size(free),
				size(d.Space.Total), d.Mount)
		}
	}
}

func checkInodes(f *Facts, found *findings) {
	exhausted := warning("Disk is running out of inodes", "No files can be created, even if there is free space.",
		"Find the directories with the most files with 'du -x --inodes -d 3 PATH | sort -n', and clean them up.")
	for m, d := range f.disks() {
		if d.Inodes.Above(90) {
			found.add(exhausted.urgentIf(d.Inodes.Above(97)), m.Name, "%d of %d free on %s", d.Inodes.Free(),
				d.Inodes.Total, d.Mount)
		}
	}
}

func checkSyncTime(f *Facts, found *findings) {
	slow := warning("Server's disk is slow",
		"Every change waits for the servers' disks. A server shuts down if a write takes 5 seconds.",
		"Stop other programs from writing to the disk, or stop the agent and move its data directory to an SSD.")
	for _, s := range responding(f.Servers) {
		if took := s.Facts.SyncTime; took > slowSync {
			found.add(slow.urgentIf(took > urgentSync), s.Name, "a synced write takes %s (should be under %s)",
				took.Round(time.Millisecond), slowSync)
		}
	}
}

func checkMemory(f *Facts, found *findings) {
	low := warning("Machine is almost out of memory", "The kernel may kill instances or the agent.",
		"Find the largest programs with 'ps -eo rss,comm --sort=-rss'. Stop them, move instances away, or add memory.")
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
			exhausted := warning("Agent is running out of open files",
				"At the limit, the agent can't accept connections or open files.", raiseFileLimit(m))
			found.add(exhausted.urgentIf(files.Above(95)), m.Name, "%d of %d in use", files.Used, files.Total)
		}
	}
}

func checkFileLimit(f *Facts, found *findings) {
	for _, m := range f.agents() {
		need := uint64(minFileLimit)
		if m.Node == nil {
			need = max(need, 2*uint64(len(f.Nodes))) // all nodes may connect to one server
		}
		if limit := m.Facts.Files.Total; limit > 0 && limit < need {
			found.add(warning("Open file limit is low", "The agent can run out of open files under load.",
				raiseFileLimit(m)), m.Name, "the limit is %d (should be at least %d)", limit, need)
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

func unitName(m *Machine) string { return shellWord(m.Facts.Unit.Name, "UNIT") }

func editUnit(m *Machine, setting string) string {
	return "Run 'systemctl edit " + unitName(m) + "' and add " + setting + " under [Service]."
}

// checkKillMode only applies to nodes, because servers start no other processes.
func checkKillMode(f *Facts, found *findings) {
	for _, m := range responding(f.Nodes) {
		if mode := m.Facts.Unit.KillMode; mode == "control-group" || mode == "mixed" {
			found.add(warning("Restarting the agent interrupts traffic",
				"When the agent stops, systemd also kills the edge process and all raw_exec instances.",
				editUnit(m, "KillMode=process")), m.Name, "KillMode=%s", mode)
		}
	}
}

func checkAutostart(f *Facts, found *findings) {
	for _, m := range f.agents() {
		if m.Facts.Unit.Restart == "no" {
			found.add(warning("Agent won't restart after a crash", "The machine stays down until someone notices.",
				editUnit(m, "Restart=on-failure")), m.Name, "Restart=no")
		}
		if m.Facts.Unit.UnitFileState == "disabled" {
			found.add(warning("Agent won't start after a reboot", "The machine stays down until someone notices.",
				"Run 'systemctl enable "+unitName(m)+"'."), m.Name, "the unit is disabled")
		}
	}
}
