package api

import (
	"fmt"
	"slices"
)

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
			if int(l) >= d.Share && (best < 0 || l < left[best]) && !slices.Contains(chosen[from:], i) {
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
		if c.Type != d.Type || c.Share != d.Share || c.Share < 1 || c.Share > WholeDevice {
			return fmt.Sprintf("assigned share (%d/1000 %s) does not match the requested share (%d/1000 %s)", c.Share,
				c.Type, d.Share, d.Type)
		}
		at := slices.IndexFunc(n.Devices, func(g DeviceGroup) bool {
			return g.Type == c.Type &&
				slices.Contains(g.IDs, c.ID)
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
