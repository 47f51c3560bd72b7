package api

import (
	"maps"
	"slices"
)

// WholeDevice is the share that represents an entire device. Shares are stored as integers, in thousandths of a device,
// to avoid rounding differences between servers.
const WholeDevice = 1000

// DeviceGroup is a group of identical devices on a node.
type DeviceGroup struct {
	Type  string // e.g. "gpu"; tasks request devices by type
	Model string `json:",omitempty"` // e.g. "A100-SXM4-40GB"
	// IDs identify the devices to the driver, for example "GPU-5d3c...". They are unique within a node.
	IDs        []string
	Attributes map[string]string `json:",omitempty"` // properties of each device, such as memory
}

// Equal reports whether g and o are equal.
func (g DeviceGroup) Equal(o DeviceGroup) bool {
	return g.Type == o.Type && g.Model == o.Model && slices.Equal(g.IDs, o.IDs) &&
		maps.Equal(g.Attributes, o.Attributes)
}

// Attribute looks up an attribute referenced by a device constraint. The name is device.type, device.model, or
// device.KEY, where KEY is a key in Attributes. ok is false if the group has no such attribute.
func (g *DeviceGroup) Attribute(name string) (value string, ok bool) {
	switch name {
	case "device.type":
		return g.Type, true
	case "device.model":
		return g.Model, g.Model != ""
	}
	const prefix = "device."
	if len(name) > len(prefix) && name[:len(prefix)] == prefix {
		value, ok = g.Attributes[name[len(prefix):]]
	}
	return value, ok
}

// DeviceRequest specifies the devices of a given type that each task instance needs. A request is always satisfied from
// a single group, so the devices are identical.
type DeviceRequest struct {
	Type  string
	Count int // number of devices, at least 1
	// Share is how much of each device is needed, in thousandths. A value below WholeDevice requests part of a single
	// device.
	Share int
	// Constraints are evaluated against the device group's attributes. See DeviceGroup.Attribute.
	Constraints []Constraint `json:",omitempty"`
}

// DeviceClaim records a device reserved for an allocation. The claim is held until the allocation is terminal.
type DeviceClaim struct {
	Type  string
	ID    string
	Share int // in thousandths
}

// DeviceUse describes how much of a device is reserved. It is used by the HTTP API and the CLI.
type DeviceUse struct {
	Type  string
	Model string `json:",omitempty"`
	ID    string
	Held  int  // share reserved by non-terminal allocations, in thousandths of a device
	Gone  bool `json:",omitempty"` // the node no longer reports the device, so new instances cannot use it
}
