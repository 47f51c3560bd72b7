package fingerprint

// fingerprintDisk raises the disk capacity if space has been freed. The next call to Update publishes the result.
//
// The capacity never falls. What instances write is already covered by their reservations, and would count twice.
func (n *Node) fingerprintDisk() {
	load, err := n.cfg.Machine.Load(n.cfg.DataDir)
	if err != nil {
		n.cfg.Log.Debug("failed to measure the free disk space", "error", err)
		return
	}
	free := roundDisk(load.DiskTotal - load.Disk)
	step := load.DiskTotal / 100 // Each change is a registration. With this step, there are at most about 100.
	n.mu.Lock()
	defer n.mu.Unlock()
	if free > n.total.Disk+step {
		n.total.Disk = free
	}
}

// roundDisk rounds a large number of MiB down to whole GiB, so that the capacity usually survives a restart.
func roundDisk(free int64) int64 {
	const mibPerGiB = 1 << 10
	if free < 10*mibPerGiB {
		return free
	}
	return free - free%mibPerGiB
}
