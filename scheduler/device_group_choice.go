package scheduler

import "cube/api"

// claim selects devices for an instance on the given node. The node must have enough free devices. See deviceAsk.best
// and api.DeviceRequest.Choose.
func (r *request) claim(node int) []api.DeviceClaim {
	var claims []api.DeviceClaim
	d, n := r.view.devices, r.view.nodes[node]
	for i := range r.devices {
		a := &r.devices[i]
		best := a.best(d, node)
		ids := n.Devices[best-d.groups[node]].IDs
		for _, place := range a.Choose(d.group(best), nil) {
			claims = append(claims, api.DeviceClaim{Type: a.Type, ID: ids[place], Share: a.Share})
		}
	}
	return claims
}

// best returns the group to allocate devices from, or -1 if no group has enough free devices. It picks the group with
// the least spare capacity, with ties going to the earlier group.
func (a *deviceAsk) best(d *devices, node int) int32 {
	best, least := int32(-1), int32(0)
	for g := d.groups[node]; g < d.groups[node+1]; g++ {
		if a.matches[d.kind[g]] && a.Fits(d.group(g)) {
			if spare := a.spare(d.group(g)); best < 0 || spare < least {
				best, least = g, spare
			}
		}
	}
	return best
}

// spare returns a group's free capacity for this request. For a fractional request, this is the capacity left on the
// device the instance would share, in thousandths. Otherwise, it is the number of unused devices.
func (a *deviceAsk) spare(left []int16) (spare int32) {
	if a.Share < api.WholeDevice {
		least := int16(api.WholeDevice)
		for _, l := range left {
			if int(l) >= a.Share {
				least = min(least, l)
			}
		}
		return int32(least)
	}
	for _, l := range left {
		if l == api.WholeDevice {
			spare++
		}
	}
	return spare
}
