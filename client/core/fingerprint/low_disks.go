package fingerprint

import (
	"slices"

	"cube/api"
	"cube/api/wording"
)

// SetLowDisks tells the servers which disks are running out of room. A full one is a fault of the drivers that need it.
func (n *Node) SetLowDisks(disks []api.LowDisk) {
	n.mu.Lock()
	same := slices.Equal(n.lowDisks, disks)
	n.lowDisks = disks
	n.mu.Unlock()
	if !same {
		n.Update()
		n.RefreshSoon()
	}
}

// withFullDisks returns the status of a driver, given the disks.
func withFullDisks(name string, info api.DriverInfo, disks []api.LowDisk) api.DriverInfo {
	for _, d := range disks {
		if d.Level != api.DiskFull {
			continue
		}
		needed := d.Data || (d.Engine && name == api.DefaultDriver)
		if info.Healthy && needed {
			info.Healthy = false
			info.Fault = api.FaultFull
			info.Reason = wording.LowDisk(d)
		}
	}
	return info
}
