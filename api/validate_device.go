package api

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Device limits per node and per task. Most machines have a few accelerators and at most a few dozen slots for a shared
// device such as /dev/kvm.
const (
	MaxDevices      = 64 // number of devices in a group or request
	maxDeviceGroups = 16 // groups per node, or requests per task
	maxDeviceText   = 128
)

// validateDevices checks the devices that a task requests.
func (t *Task) validateDevices() error {
	if len(t.Devices) > maxDeviceGroups {
		return tooMany("", "device types", maxDeviceGroups, len(t.Devices))
	}
	for i, d := range t.Devices {
		block := fmt.Sprintf("device %q", d.Type)
		if err := CheckName(d.Type); err != nil {
			return errorAt(block, "device type %.80q %w", d.Type, err)
		}
		if i > 0 && t.Devices[i-1].Type == d.Type {
			return errorAt(block, "device %q is defined twice: use count to request multiple devices", d.Type)
		}
		if err := d.validate(); err != nil {
			return inBlock(block, err)
		}
	}
	return nil
}

func (d DeviceRequest) validate() error {
	switch {
	case d.Count < 1 || d.Count > MaxDevices:
		return outOfRange("count", 1, MaxDevices, d.Count)
	case d.Share < 1 || d.Share > WholeDevice:
		return outOfRange("share", "0.001", 1, FormatShare(d.Share))
	case d.Share < WholeDevice && d.Count > 1:
		return errorAt("share", "share = %s requires count = 1, got %d", FormatShare(d.Share), d.Count)
	case len(d.Constraints) > maxConditions:
		return tooMany("", "constraints", maxConditions, len(d.Constraints))
	}
	for i, c := range d.Constraints {
		if err := c.validateDevice(); err != nil {
			return inBlock(fmt.Sprintf("constraint %d", i+1), err)
		}
	}
	return nil
}

// validateDevice validates a device constraint.
func (c Constraint) validateDevice() error {
	if c.Operator == OpDistinctHosts {
		return errorAt("operator", "distinct_hosts is not supported for devices: use a constraint in the task")
	}
	return c.validate(CheckDeviceAttribute)
}

// CheckDeviceAttribute checks the name of a device attribute; see DeviceGroup.Attribute.
func CheckDeviceAttribute(name string) error {
	key, ok := strings.CutPrefix(name, "device.")
	emptyKey := ok && key == ""
	switch {
	case emptyKey || !printableUpTo(name, maxKey):
		return fmt.Errorf("invalid attribute %.80q", name)
	case !ok && !strings.Contains(name, "."):
		return fmt.Errorf("unknown attribute %.80q; did you mean device.%.80s?", name, name)
	case !ok:
		return fmt.Errorf("%.80q is not a device attribute: use device.model or device.KEY. Node constraints belong in the task", name)
	}
	return nil
}

// SortDevices sorts a node's device groups by type, model and first ID, and sorts the IDs within each group. This makes
// the result independent of detection order.
func SortDevices(groups []DeviceGroup) {
	for _, g := range groups {
		slices.Sort(g.IDs)
	}
	slices.SortStableFunc(groups, compareGroups)
}

func compareGroups(a, b DeviceGroup) int {
	return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Model, b.Model), slices.Compare(a.IDs, b.IDs))
}

// CheckDevices validates the devices reported by a node. They must be sorted with SortDevices and have unique IDs.
// CheckDevices runs when log entries are applied, so bump the FSM version if you change what it accepts. Otherwise,
// replaying an old log could produce a different state.
func CheckDevices(groups []DeviceGroup) error {
	if len(groups) > maxDeviceGroups {
		return Errorf(CodeInvalid, "at most %d device groups are allowed, got %d", maxDeviceGroups, len(groups))
	}
	owner := map[string]string{}
	for _, g := range groups {
		if err := g.check(); err != nil {
			return Errorf(CodeInvalid, "device %.80q: %w", g.Type, err)
		}
		for _, id := range g.IDs {
			if other, taken := owner[id]; taken {
				return Errorf(CodeInvalid, "device %q: ID %q is already used by device %q", g.Type, id, other)
			}
			owner[id] = g.Type
		}
	}
	if !slices.IsSortedFunc(groups, compareGroups) {
		return Errorf(CodeInvalid, "devices must be sorted by type, model and ID")
	}
	return nil
}

func (g *DeviceGroup) check() error {
	if err := CheckName(g.Type); err != nil {
		return fmt.Errorf("the type %w", err)
	}
	switch {
	case !printableUpTo(g.Model, maxDeviceText):
		return fmt.Errorf("model must be at most %d bytes of printable text, got %.80q", maxDeviceText, g.Model)
	case len(g.IDs) == 0 || len(g.IDs) > MaxDevices:
		return fmt.Errorf("the number of IDs must be between 1 and %d, got %d", MaxDevices, len(g.IDs))
	case !slices.IsSorted(g.IDs):
		return fmt.Errorf("IDs must be sorted")
	}
	for _, id := range g.IDs {
		// IDs must not contain separators because they are passed to programs as a comma-separated list.
		if id == "" || !printableUpTo(id, maxDeviceText) || strings.ContainsAny(id, ", \t") {
			return fmt.Errorf(
				"IDs must be 1 to %d bytes long and must not contain commas or spaces, got %.80q", maxDeviceText, id)
		}
	}
	for _, key := range []string{"type", "model"} {
		if _, ok := g.Attributes[key]; ok {
			return fmt.Errorf("attribute name %q is reserved", key)
		}
	}
	if len(g.Attributes) > maxConditions {
		return fmt.Errorf("at most %d attributes are allowed, got %d", maxConditions, len(g.Attributes))
	}
	return checkPairs("attributes", g.Attributes)
}
