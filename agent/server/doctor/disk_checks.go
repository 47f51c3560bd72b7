package doctor

import (
	"iter"
	"slices"
	"time"

	"cube/internal/lib/model"
)

const (
	// An SSD syncs in a few milliseconds, and an idle hard disk in 10 to 20.
	slowSync   = 25 * time.Millisecond
	urgentSync = 250 * time.Millisecond
)

// disks iterates over the file systems of all agents, without duplicates.
func (f *Facts) disks() iter.Seq2[*Machine, model.DiskFacts] {
	return func(yield func(*Machine, model.DiskFacts) bool) {
		for _, m := range slices.Concat(responding(f.Servers), responding(f.Nodes)) {
			var reported []model.DiskFacts
			if s := f.serverOf(m); s != nil {
				reported = s.Facts.Disks
			}
			for _, d := range m.Facts.Disks {
				same := func(other model.DiskFacts) bool { return other.Mount == d.Mount }
				if !slices.ContainsFunc(reported, same) && !yield(m, d) {
					return
				}
			}
		}
	}
}

func checkDataDir(f *Facts, found *findings) {
	unwritable := failure("Data directory is not writable", "The agent can't save its state.",
		"Free up space, or look for disk errors with 'dmesg'. Then check that the agent's user owns the directory.")
	volatile := failure("Data directory is in memory", "A reboot will erase the agent's identity and all of its data.",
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

// checkDiskSpace considers both the percentage and the absolute amount of free space. 10% of a large disk is still
// plenty, and a small disk can have little free space even when it is mostly empty.
func checkDiskSpace(f *Facts, found *findings) {
	full := warning("Disk is almost full",
		"If the disk fills up, a server can't save changes and a node can't pull images or start instances.",
		"Check disk usage with 'du -xh -d 2 PATH | sort -h' and 'docker system df', or enlarge the disk.")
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
		"Every change must be synced to the servers' disks. A leader gives way to another server if a write takes 5 seconds.",
		"Stop other programs from writing to the disk, or stop the agent and move its data directory to an SSD.")
	for _, s := range responding(f.Servers) {
		if took := s.Facts.SyncTime; took > slowSync {
			found.add(slow.urgentIf(took > urgentSync), s.Name, "a synced write takes %s (should be under %s)",
				took.Round(time.Millisecond), slowSync)
		}
	}
}
