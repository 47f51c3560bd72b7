package server

import (
	"maps"
	"slices"

	"cube/api"
)

// sameNode reports whether a registration matches the stored node, in which case the Raft write can be skipped.
func sameNode(known, claimed *api.Node) bool {
	return known.Incarnation == claimed.Incarnation && known.Name == claimed.Name &&
		known.Datacenter == claimed.Datacenter && known.Address == claimed.Address &&
		known.HTTPAddr == claimed.HTTPAddr && known.Version == claimed.Version &&
		known.Resources == claimed.Resources && maps.Equal(known.Attributes, claimed.Attributes) &&
		maps.Equal(known.Meta, claimed.Meta) && sameDrivers(known.Drivers, claimed.Drivers) &&
		slices.EqualFunc(known.Devices, claimed.Devices, api.DeviceGroup.Equal) &&
		slices.EqualFunc(known.Volumes, claimed.Volumes, sameVolume) && known.Access.Equal(&claimed.Access)
}

func sameVolume(a, b api.NodeVolume) bool { return a.Same(b) && a.Empty == b.Empty }

func sameDrivers(a, b map[string]api.DriverInfo) bool {
	return maps.EqualFunc(a, b, func(v, w api.DriverInfo) bool {
		return v.Detected == w.Detected && v.Healthy == w.Healthy && v.Reason == w.Reason &&
			maps.Equal(v.Attributes, w.Attributes)
	})
}
