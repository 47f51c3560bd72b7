package scheduler

import (
	"fmt"
	"slices"
	"strings"

	"cube/api"
	"cube/api/brief"
	"cube/api/reason"
)

// deviceAsk is a task's device request, resolved against the device kinds in the cluster.
type deviceAsk struct {
	*api.DeviceRequest
	matches []bool      // whether each kind of device group matches
	typ     *deviceType // nil if no node has a device of this type
}

// requireDevice adds two filters for a device request. The first checks that the node has a matching group with enough
// devices; its result is fixed for the batch. The second checks that enough of those devices are free.
func (r *request) requireDevice(request *api.DeviceRequest) {
	d := r.view.devices
	ask := deviceAsk{DeviceRequest: request, typ: d.byType(request.Type)}
	condition := deviceCondition(request)
	var invalid error
	if ask.typ != nil {
		s := d.matching(condition, request)
		ask.matches, invalid = s.kinds, s.err
	}
	key := fmt.Sprintf("device %d %s", request.Count, condition)
	set := r.view.largeEnough(key, &ask)
	r.feasible.intersect(set)
	r.shape = append(r.shape, fmt.Sprintf("%s share %d\n", key, request.Share)...)
	has := api.Filter{Kind: api.FilterDevice, Name: request.Type}
	free := api.Filter{Kind: api.FilterFreeDevice, Name: request.Type}
	r.fixed = append(r.fixed, filter{Filter: has, wanted: ask.wantedKind(), passes: set.has,
		seen: func(node int) api.Reason {
			if invalid != nil {
				return reason.BadConstraint.New(invalid)
			}
			return ask.seenKind(r.view.nodes[node])
		}})
	r.others = append(r.others, filter{Filter: free, wanted: ask.wantedRoom(), applies: set.has,
		passes: func(node int) bool { return ask.fits(d, node) },
		seen:   func(node int) api.Reason { return ask.seenRoom(d, node) },
		amount: func(node int) (int64, int64) { return ask.amount(d, node) }})
	r.devices = append(r.devices, ask)
}

// largeEnough returns the nodes that have a matching group with enough devices. The result is cached by key.
func (v *view) largeEnough(key string, a *deviceAsk) bitmap {
	if c, ok := v.conditions.get(key); ok {
		return c.nodes
	}
	c := &condition{nodes: newBitmap(len(v.nodes))}
	for node := range v.nodes {
		c.nodes.put(node, a.typ != nil && a.largest(v.devices, node) >= a.Count)
	}
	v.conditions.put(key, c)
	return c.nodes
}

// deviceCondition returns a key identifying the request's device type and constraints. See conditionKey.
func deviceCondition(request *api.DeviceRequest) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%q", request.Type)
	for _, c := range request.Constraints {
		b.WriteString(" & " + conditionKey(c.Attribute, c.Operator, c.Value))
	}
	return b.String()
}

// matching returns the kinds of device group that match the request. The result is cached using condition as the key.
func (d *devices) matching(condition string, request *api.DeviceRequest) deviceMatch {
	if s, ok := d.matches.get(condition); ok {
		return s
	}
	s := deviceMatch{kinds: make([]bool, len(d.kinds))}
	for k := range d.kinds {
		s.kinds[k] = d.kinds[k].group.Type == request.Type
	}
	for _, c := range request.Constraints {
		match, err := newMatcher(c.Operator, c.Value)
		if err != nil {
			s = deviceMatch{make([]bool, len(d.kinds)), err}
			break
		}
		for k := range d.kinds {
			s.kinds[k] = s.kinds[k] && match(d.kinds[k].group.Attribute(c.Attribute))
		}
	}
	d.matches.put(condition, s)
	return s
}

// largest returns the size of the node's largest matching group.
func (a *deviceAsk) largest(d *devices, node int) int {
	most := 0
	for g := d.groups[node]; g < d.groups[node+1]; g++ {
		if a.matches[d.kind[g]] {
			most = max(most, len(d.group(g)))
		}
	}
	return most
}

// fits reports whether the node has a matching group with enough free devices. The caller must already have checked
// that the node has a large enough matching group. The per-node totals in deviceType are checked first. They rule out
// most full nodes, and they are conclusive if the node has only one group.
func (a *deviceAsk) fits(d *devices, node int) bool {
	if a.Share < api.WholeDevice && int(a.typ.maxFree[node]) < a.Share {
		return false
	}
	if a.Share == api.WholeDevice && int(a.typ.whole[node]) < a.Count {
		return false
	}
	from, to := d.groups[node], d.groups[node+1]
	if to-from == 1 {
		return true
	}
	for g := from; g < to; g++ {
		if a.matches[d.kind[g]] && a.Fits(d.group(g)) {
			return true
		}
	}
	return false
}

// wantedKind describes the devices that a node must have.
func (a *deviceAsk) wantedKind() api.Reason {
	var conditions []string
	for _, c := range a.Constraints {
		conditions = append(conditions, strings.TrimSuffix(c.Attribute+" "+c.Operator+" "+c.Value, " "))
	}
	return reason.Devices.New(a.Count, "", brief.Text(strings.Join(conditions, ", "), maxFilterValue))
}

// seenKind describes the node's devices of the requested type.
func (a *deviceAsk) seenKind(n *api.Node) api.Reason {
	var seen []api.Reason
	for i := range n.Devices {
		if g := &n.Devices[i]; g.Type == a.Type {
			seen = append(seen, reason.Devices.New(len(g.IDs), g.Model, ""))
		}
	}
	if len(seen) == 0 {
		return reason.NoDevices.New()
	}
	return reason.Join(seen...)
}

// wantedRoom describes the required free capacity.
func (a *deviceAsk) wantedRoom() api.Reason {
	if a.Share < api.WholeDevice {
		return reason.DeviceShare.New(a.Share)
	}
	return reason.WholeDevices.New(a.Count)
}

// amount returns the requested capacity and the capacity available in the best matching group. Both are measured in
// devices, or in thousandths of a device for fractional requests.
func (a *deviceAsk) amount(d *devices, node int) (ask, free int64) {
	wanted, have := a.Count, 0
	if a.Share < api.WholeDevice {
		wanted = a.Share
	}
	for g := d.groups[node]; g < d.groups[node+1]; g++ {
		left := d.group(g)
		if !a.matches[d.kind[g]] || len(left) < a.Count {
			continue
		}
		if a.Share < api.WholeDevice {
			have = max(have, int(slices.Max(left)))
		} else {
			have = max(have, int(a.spare(left)))
		}
	}
	return int64(wanted), int64(have)
}

// seenRoom describes the free capacity in the node's matching groups, ignoring groups that are too small.
func (a *deviceAsk) seenRoom(d *devices, node int) api.Reason {
	var seen []api.Reason
	for g := d.groups[node]; g < d.groups[node+1]; g++ {
		left := d.group(g)
		if !a.matches[d.kind[g]] || len(left) < a.Count {
			continue
		}
		model := d.kinds[d.kind[g]].group.Model
		if a.Share == api.WholeDevice {
			seen = append(seen, reason.DevicesFree.New(a.spare(left), len(left), model))
		} else {
			seen = append(seen, reason.DeviceShareLeft.New(max(slices.Max(left), 0), len(left), model))
		}
	}
	return reason.Join(seen...)
}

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
