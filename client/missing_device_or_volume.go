package client

import (
	"fmt"
	"slices"

	"cube/api"
	"cube/api/wording"
	"cube/client/device"
	"cube/client/driver"
)

// driverDevices returns the devices assigned to the allocation. It returns an error if any of them is no longer present
// on the node.
func driverDevices(a *allocation, n *api.Node) ([]driver.Device, error) {
	var out []driver.Device
	for _, claim := range a.Devices {
		i := slices.IndexFunc(n.Devices, func(g api.DeviceGroup) bool {
			return g.Type == claim.Type && slices.Contains(g.IDs, claim.ID)
		})
		if i < 0 {
			return nil, fmt.Errorf("node %s no longer has %s %s", n.Name, claim.Type, claim.ID)
		}
		g := &n.Devices[i]
		out = append(out, driver.Device{DeviceClaim: claim, Vendor: device.Vendor(g), Path: device.Path(g, claim.ID)})
	}
	return out, nil
}

// driverVolumes returns the task's volumes. It returns an error if a volume no longer exists on the node or the
// requested access mode is no longer allowed.
func driverVolumes(j *api.Job, t *api.Task, n *api.Node) ([]driver.Volume, error) {
	var out []driver.Volume
	for i := range t.Volumes {
		v := &t.Volumes[i]
		reason := n.LacksVolume(j, v)
		if reason == "" && n.Volume(v.Source) == nil {
			reason = api.NewReason(api.ReasonVolumeMissing, v.Source)
		}
		if reason != "" {
			return nil, fmt.Errorf("on node %s: %s", n.Name, wording.Reason(reason))
		}
		out = append(out, driver.Volume{Name: v.Name, Path: n.Volume(v.Source).Path, Destination: v.Destination,
			ReadOnly: v.Reads(), Source: v.Source, Configured: n.Volume(v.Source).Made == nil})
	}
	return out, nil
}
