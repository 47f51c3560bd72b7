package fsm

import (
	"iter"
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/fsm/rowtree"
	"cube/internal/model"
	"cube/internal/protocol/wire"
)

// claim records an allocation's share of a single device. The index field is the claim's position in the placement. The
// share is released when the allocation terminates, but the claim is kept until the allocation's row is deleted.
type claim struct {
	owner  api.ID
	kind   uint32 // handle of the device type
	device uint32 // handle of the device ID
	index  uint16
	share  int16 // in thousandths of a device
}

func newClaims() rowtree.Dense[claim] {
	return rowtree.NewDense(func(a, b claim) bool {
		if a.owner != b.owner {
			return a.owner < b.owner
		}
		return a.index < b.index
	})
}

func (t *tables) claimsOf(owner api.ID) []claim {
	var out []claim
	t.claims.Ascend(claim{owner: owner}, func(c claim) bool {
		if c.owner != owner {
			return false
		}
		out = append(out, c)
		return true
	})
	return out
}

// deviceUse records how much of a device is in use.
type deviceUse struct {
	id   uint32 // handle of the device ID
	held int16  // in thousandths of a device
}

// syncDevices updates the row to match the devices reported by the node, in group and ID order. Devices that are no
// longer reported but still in use are kept at the end. This preserves a device's usage if it disappears and comes
// back, even in a different group.
func (s *state) syncDevices(n *nodeRow) {
	before := n.devices
	n.devices = nil
	for g := range n.node.Devices {
		for _, id := range n.node.Devices[g].IDs {
			handle := s.intern(id)
			n.devices = append(n.devices, deviceUse{handle, heldOf(before, handle)})
		}
	}
	for _, d := range before {
		if d.held > 0 && indexOf(n.devices, d.id) < 0 {
			n.devices = append(n.devices, d)
		}
	}
}

func indexOf(devices []deviceUse, id uint32) int {
	return slices.IndexFunc(devices, func(d deviceUse) bool { return d.id == id })
}

func heldOf(devices []deviceUse, id uint32) int16 {
	if i := indexOf(devices, id); i >= 0 {
		return devices[i].held
	}
	return 0
}

// numReported counts the devices that the node reports. These come first in nodeRow.devices.
func numReported(n *api.Node) int {
	count := 0
	for i := range n.Devices {
		count += len(n.Devices[i].IDs)
	}
	return count
}

// claimDevices assigns devices to a new allocation.
func (s *state) claimDevices(a allocation, claims []api.DeviceClaim) {
	for i, c := range claims {
		s.claims.Set(claim{owner: a.id, kind: s.intern(c.Type), device: s.intern(c.ID), index: uint16(i),
			share: int16(c.Share)})
	}
	if len(claims) > 0 {
		s.adjustDevices(a, 1)
	}
}

// freeDevices releases the devices held by a terminal allocation.
func (s *state) freeDevices(a allocation) { s.adjustDevices(a, -1) }

// adjustDevices updates the node's device usage by adding (sign = 1) or subtracting (sign = -1) the allocation's
// shares.
func (s *state) adjustDevices(a allocation, sign int16) {
	claims := s.claimsOf(a.id)
	if len(claims) == 0 {
		return
	}
	n, _ := s.nodes.get(s.names[a.node])
	n.devices = slices.Clone(n.devices)
	for _, c := range claims {
		n.adjust(c, sign)
	}
	s.nodes.rows.Set(n)
}

// adjust updates n.devices in place. A device that the node no longer reports is removed once it is unused.
func (n *nodeRow) adjust(c claim, sign int16) {
	i := indexOf(n.devices, c.device)
	if i < 0 {
		i = len(n.devices)
		n.devices = append(n.devices, deviceUse{id: c.device})
	}
	n.devices[i].held += sign * c.share
	if n.devices[i].held == 0 && i >= numReported(n.node) {
		n.devices = slices.Delete(n.devices, i, i+1)
	}
}

// recountDevices computes the usage of all devices from restored claims.
func (s *state) recountDevices() {
	last := api.ID(0)
	s.claims.Scan(func(c claim) bool {
		if a, _ := s.allocations.get(c.owner); c.owner != last && a.live() {
			s.adjustDevices(a, 1)
		}
		last = c.owner
		return true
	})
}

// deleteClaims deletes all claims held by the given allocation.
func (s *state) deleteClaims(owner api.ID) {
	for _, c := range s.claimsOf(owner) {
		s.claims.Delete(c)
	}
}

// checkDevices returns a rejection reason if the placement's devices are unavailable.
func (s *state) checkDevices(n *api.Node, held []deviceUse, task *api.Task, p *model.Placement) api.Reason {
	if len(task.Devices) == 0 && len(p.Devices) == 0 {
		return ""
	}
	return reason.FromText(n.CheckDeviceClaims(task.Devices, p.Devices, func(id string) int {
		return api.WholeDevice - int(heldOf(held, s.handles[id]))
	}))
}

// Claims returns the devices assigned to the given allocation, in the order the placement listed them.
func (s *Snapshot) Claims(id api.ID) []api.DeviceClaim {
	var out []api.DeviceClaim
	for _, c := range s.claimsOf(id) {
		out = append(out, api.DeviceClaim{Type: s.names[c.kind], ID: s.names[c.device], Share: int(c.share)})
	}
	return out
}

// NodeDevices returns per-device usage for the given node, in group and ID order. Devices that are no longer reported
// but still in use come last.
func (s *Snapshot) NodeDevices(node string) []api.DeviceUse {
	n, ok := s.nodes.get(node)
	if !ok {
		return nil
	}
	var out []api.DeviceUse
	for i := range n.node.Devices {
		g := &n.node.Devices[i]
		for _, id := range g.IDs {
			out = append(out, api.DeviceUse{Type: g.Type, Model: g.Model, ID: id, Held: int(n.devices[len(out)].held)})
		}
	}
	for _, d := range n.devices[len(out):] {
		out = append(out, api.DeviceUse{Type: s.names[s.kindOf(n.handle, d.id)], ID: s.names[d.id], Held: int(d.held),
			Gone: true})
	}
	return out
}

// kindOf returns the type of a device that the node no longer reports. The type is recovered from existing claims on
// the device.
func (t *tables) kindOf(node, device uint32) (kind uint32) {
	t.eachOfNode(node, func(a allocation) bool {
		for _, c := range t.claimsOf(a.id) {
			if c.device == device && a.live() {
				kind = c.kind
			}
		}
		return kind == 0
	})
	return kind
}

// DevicesHeld yields the ordinal and per-device usage of every node that has devices. Usage is measured in thousandths
// of a device and listed in group and ID order. The slice is only valid until the next iteration.
func (s *Snapshot) DevicesHeld() iter.Seq2[int, []int16] {
	return func(yield func(int, []int16) bool) {
		ordinal := 0
		var held []int16
		s.nodes.rows.Scan(func(n nodeRow) bool {
			held = held[:0]
			for _, d := range n.devices[:min(numReported(n.node), len(n.devices))] {
				held = append(held, d.held)
			}
			ordinal++
			return len(held) == 0 || yield(ordinal-1, held)
		})
	}
}

// persistClaims writes each allocation's claims as a single row.
func (t *tables) persistClaims(k *snapshotWriter) {
	var row []claim
	write := func() {
		if len(row) == 0 {
			return
		}
		k.Uvarint(uint64(row[0].owner))
		k.Uvarint(uint64(len(row)))
		for _, c := range row {
			k.name(c.kind)
			k.name(c.device)
			k.Uint16(uint16(c.share))
		}
		k.row()
		row = row[:0]
	}
	t.claims.Scan(func(c claim) bool {
		if len(row) > 0 && row[0].owner != c.owner {
			write()
		}
		row = append(row, c)
		return k.err == nil
	})
	write()
}

// restoreClaims reads the claims for a single allocation. The allocation must have been restored first.
func (s *state) restoreClaims(r *reader) {
	const claimSize = 4
	owner := api.ID(r.Uvarint())
	claims := wire.Slice[claim](r.Count(claimSize))
	for i := range claims {
		claims[i] = claim{owner: owner, index: uint16(i), kind: s.handle(r), device: s.handle(r),
			share: int16(r.Uint16())}
		if claims[i].share < 1 || claims[i].share > api.WholeDevice {
			r.Fail("allocation %d has an invalid device share: %d thousandths", owner, claims[i].share)
		}
	}
	last, _ := s.claims.Max()
	_, known := s.allocations.get(owner)
	badOwner := !known || owner <= last.owner
	badCount := len(claims) == 0 || len(claims) > 1<<16
	if r.Err == nil && (badOwner || badCount) {
		r.Fail("device claims for allocation %d are empty, out of order, or refer to an unknown allocation", owner)
	}
	for _, c := range claims {
		if r.Err == nil {
			s.claims.Load(c)
		}
	}
}
