package api

import (
	"fmt"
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
	Type  string // required
	Count int    // number of devices, at least 1
	// Share is how much of each device is needed, in thousandths of a device. A value below WholeDevice requests part
	// of a single device.
	Share int
	// Constraints are evaluated against the device group's attributes. See DeviceGroup.Attribute.
	Constraints []Constraint `json:",omitempty"`
}

// DeviceClaim records a device reserved for an allocation. The claim is held until the allocation is terminal.
type DeviceClaim struct {
	Type  string
	ID    string
	Share int // thousandths of a device
}

// DeviceUse describes how much of a device is reserved. It is used by the HTTP API and the CLI.
type DeviceUse struct {
	Type  string
	Model string `json:",omitempty"`
	ID    string
	Held  int  // share reserved by non-terminal allocations, in thousandths of a device
	Gone  bool `json:",omitempty"` // the node no longer reports the device, so new instances cannot use it
}

// Fits reports whether a device group has enough capacity for the request, given each device's remaining capacity in
// thousandths. It does not check the device type or constraints.
func (d *DeviceRequest) Fits(left []int16) bool {
	enough := 0
	for _, l := range left {
		if int(l) >= d.Share {
			enough++
		}
	}
	return enough >= d.Count
}

// Choose selects the devices to reserve and appends their indexes to the chosen slice. To keep whole devices free, it
// prefers the most heavily used devices that still have enough capacity. Ties go to the lowest index. The group must
// have enough capacity for the request.
func (d *DeviceRequest) Choose(left []int16, chosen []int) []int {
	from := len(chosen)
	for range d.Count {
		best := -1
		for i, l := range left {
			if int(l) < d.Share {
				continue
			}
			fullestSoFar := best < 0 || l < left[best]
			if fullestSoFar && !slices.Contains(chosen[from:], i) {
				best = i
			}
		}
		if best < 0 {
			break
		}
		chosen = append(chosen, best)
	}
	return chosen
}

// CheckDeviceClaims verifies that the claims satisfy the requests and returns a description of the problem if they
// don't. Each request needs the specified number of distinct devices, all from a single group of the right type. Each
// of those devices must have enough capacity for the requested share. The callback returns a device's remaining
// capacity in thousandths. Constraints are not checked.
func (n *Node) CheckDeviceClaims(requests []DeviceRequest, claims []DeviceClaim, left func(id string) int) string {
	wanted := 0
	for i := range requests {
		wanted += max(requests[i].Count, 0)
	}
	if wanted != len(claims) {
		return fmt.Sprintf("%d devices are assigned, but the task requests %d", len(claims), wanted)
	}
	for i, c := range claims {
		for _, other := range claims[:i] {
			if other.ID == c.ID {
				return fmt.Sprintf("%s %s is assigned twice", c.Type, c.ID)
			}
		}
	}
	for i := range requests {
		d := &requests[i]
		count := max(d.Count, 0)
		if reason := n.checkDeviceClaim(d, claims[:count], left); reason != "" {
			return reason
		}
		claims = claims[count:]
	}
	return ""
}

func (n *Node) checkDeviceClaim(d *DeviceRequest, claims []DeviceClaim, left func(id string) int) string {
	group := -1
	for _, c := range claims {
		asRequested := c.Type == d.Type && c.Share == d.Share
		if !asRequested || !inRange(c.Share, 1, WholeDevice) {
			return fmt.Sprintf("assigned share (%d/1000 %s) does not match the requested share (%d/1000 %s)", c.Share,
				c.Type, d.Share, d.Type)
		}
		at := slices.IndexFunc(n.Devices, func(g DeviceGroup) bool {
			return g.Type == c.Type && slices.Contains(g.IDs, c.ID)
		})
		switch {
		case at < 0:
			return fmt.Sprintf("the node has no %s %s", c.Type, c.ID)
		case group >= 0 && at != group:
			return fmt.Sprintf("the assigned %s devices are not all the same model", c.Type)
		}
		group = at
		if free := left(c.ID); free < c.Share {
			return fmt.Sprintf("%s %s has %d of %d thousandths free, but %d are assigned", c.Type, c.ID, max(free, 0),
				WholeDevice, c.Share)
		}
	}
	return ""
}
