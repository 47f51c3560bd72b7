package scheduler

import (
	"iter"
	"maps"
	"slices"

	"cube/api"
)

// devices stores the devices on all nodes in a columnar layout. Each node's groups and each group's devices are stored
// contiguously, in the same order as api.Node.Devices:
//
//	the groups of node i     groups[i] <= g < groups[i+1]
//	the devices of group g   first[g] <= d < first[g+1]
//
// A nil *devices means that no node has devices.
type devices struct {
	groups []int32      // index of each node's first group, followed by the total number of groups
	first  []int32      // index of each group's first device, followed by the total number of devices
	kind   []int32      // kind of each group, as an index into kinds
	left   []int16      // free capacity per device after this plan's placements, in thousandths
	kinds  []deviceKind // distinct kinds of device group
	types  []deviceType // in order of first appearance across nodes

	matches  lru[deviceMatch] // keyed by the request's device type and constraints
	nodeFits *nodeFits        // nil until binpack needs it
}

// deviceMatch records which kinds of device group match a device request. If a constraint is invalid, err is set and
// nothing matches.
type deviceMatch struct {
	kinds []bool
	err   error
}

// deviceKind represents all device groups with the same type, model and attributes.
type deviceKind struct {
	group *api.DeviceGroup // a representative group
	typ   int32            // index into types
}

// deviceType tracks per-node device counts and free capacity for a single device type.
type deviceType struct {
	name    string
	total   []int16 // number of devices
	whole   []int16 // number of completely free devices
	maxFree []int16 // largest free capacity of any single device, in thousandths
	free    []int32 // total free capacity, in thousandths
}

// newDevices indexes the devices on the given nodes. The iterator yields the shares in use, in the same format as
// State.DevicesHeld.
func newDevices(nodes []*api.Node, held iter.Seq2[int, []int16]) *devices {
	d := &devices{groups: make([]int32, len(nodes)+1), first: make([]int32, 1),
		matches: newLRU[deviceMatch](maxConditions)}
	byHash := map[uint64][]int32{} // kinds by hash; never iterated
	for i, n := range nodes {
		for g := range n.Devices {
			group := &n.Devices[g]
			d.kind = append(d.kind, d.kindOf(group, byHash))
			for range group.IDs {
				d.left = append(d.left, api.WholeDevice)
			}
			d.first = append(d.first, int32(len(d.left)))
		}
		d.groups[i+1] = int32(len(d.kind))
	}
	for i := range d.types {
		t, size := &d.types[i], len(nodes)
		columns := make([]int16, 3*size)
		t.total, t.whole, t.maxFree = columns[:size], columns[size:2*size], columns[2*size:]
		t.free = make([]int32, size)
	}
	for i := range nodes {
		d.recompute(i)
	}
	for node, shares := range held {
		d.setUsed(node, shares)
	}
	return d
}

// setUsed records the device shares in use on the node and reports whether they changed.
func (d *devices) setUsed(node int, shares []int16) (changed bool) {
	left := d.leftOnNode(node)
	for i, share := range shares {
		if l := api.WholeDevice - share; l != left[i] {
			left[i], changed = l, true
		}
	}
	if changed {
		d.recompute(node)
	}
	return changed
}

// kindOf returns the index of the group's kind, adding a new kind if necessary.
func (d *devices) kindOf(group *api.DeviceGroup, byHash map[uint64][]int32) int32 {
	hash := hashString(group.Type) ^ mix64(hashString(group.Model))
	for k, v := range group.Attributes {
		// Addition is commutative, so the hash doesn't depend on map iteration order.
		hash += mix64(hashString(k) ^ hashString(v)<<1)
	}
	for _, k := range byHash[hash] {
		other := d.kinds[k].group
		sameModel := other.Type == group.Type && other.Model == group.Model
		if sameModel && maps.Equal(other.Attributes, group.Attributes) {
			return k
		}
	}
	typ := slices.IndexFunc(d.types, func(t deviceType) bool { return t.name == group.Type })
	if typ < 0 {
		typ = len(d.types)
		d.types = append(d.types, deviceType{name: group.Type})
	}
	k := int32(len(d.kinds))
	d.kinds = append(d.kinds, deviceKind{group, int32(typ)})
	byHash[hash] = append(byHash[hash], k)
	return k
}

// leftOnNode returns the free capacity of each device on the node, in thousandths.
func (d *devices) leftOnNode(node int) []int16 {
	return d.left[d.first[d.groups[node]]:d.first[d.groups[node+1]]]
}

// group returns the free capacity of each device in group g, in thousandths.
func (d *devices) group(g int32) []int16 { return d.left[d.first[g]:d.first[g+1]] }

// byType returns the columns for the named device type, or nil if no node has devices of that type.
func (d *devices) byType(name string) *deviceType {
	if d == nil {
		return nil
	}
	for i := range d.types {
		if d.types[i].name == name {
			return &d.types[i]
		}
	}
	return nil
}

// recompute updates the deviceType columns for a node.
func (d *devices) recompute(node int) {
	from, to := d.groups[node], d.groups[node+1]
	for g := from; g < to; g++ {
		t := &d.types[d.kinds[d.kind[g]].typ]
		t.total[node] = 0
		t.whole[node] = 0
		t.maxFree[node] = 0
		t.free[node] = 0
	}
	for g := from; g < to; g++ {
		t := &d.types[d.kinds[d.kind[g]].typ]
		for _, left := range d.group(g) {
			t.total[node]++
			if left == api.WholeDevice {
				t.whole[node]++
			}
			t.maxFree[node] = max(t.maxFree[node], left)
			t.free[node] += int32(max(left, 0))
		}
	}
}

// take subtracts the claimed shares from the node's free device capacity.
func (d *devices) take(node int, groups []api.DeviceGroup, claims []api.DeviceClaim) {
	for _, c := range claims {
		at := d.first[d.groups[node]]
		for i := range groups {
			if place := slices.Index(groups[i].IDs, c.ID); place >= 0 {
				d.left[at+int32(place)] -= int16(c.Share)
				break
			}
			at += int32(len(groups[i].IDs))
		}
	}
	d.recompute(node)
}

// hash returns a hash of a node's free resources. Nodes with equal free resources have the same hash.
func (d *devices) hash(node int, free api.Resources) uint64 {
	h := uint64(free.CPU)*goldenRatio64 ^ uint64(free.Memory)
	for _, l := range d.leftOnNode(node) {
		h = (h ^ uint64(l)) * goldenRatio64
	}
	return h >> 32
}
