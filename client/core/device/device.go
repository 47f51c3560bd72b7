// Package device discovers devices from two sources: the agent's configuration and the NVIDIA driver's GPU list in
// /proc. MIG partitions are not detected but can be configured manually.
package device

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"cube/api"
)

// Finder detects the devices on a machine.
type Finder struct {
	Root   string            // root of the file system; "/" except in tests
	Static []api.DeviceGroup // devices from the configuration, as returned by Static
}

// Find returns the current devices, sorted by api.SortDevices. Callers must not modify the result. If some devices are
// unavailable, Find returns the rest along with a one-line error. If a device is both detected and configured, the
// configuration takes precedence.
func (f *Finder) Find() ([]api.DeviceGroup, error) {
	configured, problems := f.configured()
	found, unusable := nvidia(f.Root)
	problems = append(problems, unusable...)
	groups := merge(configured, found)
	api.SortDevices(groups)
	if err := api.CheckDevices(groups); err != nil { // too many devices
		return nil, fmt.Errorf("no devices are available to tasks: %w", err)
	}
	if len(problems) > 0 {
		return groups, errors.New(strings.Join(problems, "; "))
	}
	return groups, nil
}

// merge combines configured and detected devices. Devices that appear in both lists get their own group.
func merge(configured, found []api.DeviceGroup) (groups []api.DeviceGroup) {
	for _, g := range configured {
		for i := range found {
			h := &found[i]
			both := without(g.IDs, func(id string) bool { return !slices.Contains(h.IDs, id) })
			if len(both) == 0 {
				continue
			}
			taken := func(id string) bool { return slices.Contains(both, id) }
			g.IDs, h.IDs = without(g.IDs, taken), without(h.IDs, taken)
			groups = append(groups, override(g, h, both))
		}
		groups = append(groups, g)
	}
	return slices.DeleteFunc(append(groups, found...), func(g api.DeviceGroup) bool { return len(g.IDs) == 0 })
}

// override returns the group for devices that appear in both lists. The configuration takes precedence.
func override(configured api.DeviceGroup, found *api.DeviceGroup, ids []string) api.DeviceGroup {
	attributes := map[string]string{}
	maps.Copy(attributes, found.Attributes)
	if _, ok := configured.Attributes[attributePath]; ok {
		delete(attributes, attributeVendor) // devices that have a path are attached by path rather than by ID
	}
	maps.Copy(attributes, configured.Attributes)
	return api.DeviceGroup{Type: configured.Type, Model: cmp.Or(configured.Model, found.Model), IDs: ids,
		Attributes: attributes}
}

// without returns a copy of list, omitting the elements for which drop returns true.
func without(list []string, drop func(string) bool) []string {
	var out []string
	for _, s := range list {
		if !drop(s) {
			out = append(out, s)
		}
	}
	return out
}
