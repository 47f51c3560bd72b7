package doctor

import "time"

const (
	// An SSD syncs in a few milliseconds, and an idle hard disk in 10 to 20.
	slowSync   = 25 * time.Millisecond
	urgentSync = 250 * time.Millisecond
)

func checkDataDir(f *Facts, found *findings) {
	unwritable := failure("Data directory is not writable", "The agent can't save its state.",
		"Free up space, or look for disk errors with 'dmesg'. Then check that the agent's user owns the directory.")
	volatile := failure("Data directory is in memory", "A reboot will erase the agent's identity and all of its data.",
		"Stop the agent, copy the directory to a disk with 'cp -a', and set data_dir to the new location.")
	for _, m := range f.agents() {
		if m.Facts.WriteError != "" {
			found.add(unwritable, m.Name, "%s", m.Facts.WriteError)
		}
		if m.Facts.MemoryMount != "" && !f.Dev {
			found.add(volatile, m.Name, "%s", m.Facts.MemoryMount)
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
