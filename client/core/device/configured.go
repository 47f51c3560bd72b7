package device

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"strings"

	"cube/api"
)

// These attributes control how a device is exposed to a container. All other attributes are purely informational.
const (
	attributePath   = "path"   // device file shared by all devices in the group
	attributeVendor = "vendor" // If the vendor is VendorNvidia, the NVIDIA toolkit attaches the device by ID.
)

// VendorNvidia marks devices that NVIDIA's container toolkit adds to containers.
const VendorNvidia = "nvidia"

// Block is a device block in a node's configuration. It describes a group of devices of the same kind and sets either
// IDs or Count.
type Block struct {
	Type       string
	Model      string
	IDs        []string
	Count      int // number of devices, if they have no IDs
	Attributes map[string]string
}

// Static returns the devices defined by the given blocks, sorted by api.SortDevices. Errors identify the offending
// block.
func Static(blocks []Block) ([]api.DeviceGroup, error) {
	var groups []api.DeviceGroup
	numbered := map[string]int{}
	for _, b := range blocks {
		if err := b.check(); err != nil {
			return nil, fmt.Errorf("device %.80q: %w", b.Type, err)
		}
		g := api.DeviceGroup{Type: b.Type, Model: b.Model, IDs: append([]string(nil), b.IDs...),
			Attributes: maps.Clone(b.Attributes)}
		for range b.Count {
			g.IDs = append(g.IDs, fmt.Sprintf("%s-%02d", b.Type, numbered[b.Type]))
			numbered[b.Type]++
		}
		groups = append(groups, g)
	}
	api.SortDevices(groups)
	if err := api.CheckDevices(groups); err != nil {
		return nil, err
	}
	return groups, nil
}

// check rejects conflicting settings within the block. Names and limits are validated by api.CheckDevices.
func (b *Block) check() error {
	file, hasFile := b.Attributes[attributePath]
	countInRange := b.Count >= 1 && b.Count <= api.MaxDevices
	switch {
	case len(b.IDs) > 0 && b.Count != 0:
		return fmt.Errorf("ids and count cannot be used together: each ID represents a single device")
	case len(b.IDs) == 0 && !countInRange:
		return fmt.Errorf("must specify either ids or a count between 1 and %d", api.MaxDevices)
	case hasFile && b.Attributes[attributeVendor] == VendorNvidia:
		return fmt.Errorf("path is not allowed for vendor nvidia: NVIDIA devices are passed to containers by ID")
	case b.Count != 0 && b.Attributes[attributeVendor] == VendorNvidia:
		return fmt.Errorf("count is not allowed for vendor nvidia: use ids, such as those that nvidia-smi -L lists")
	case hasFile && !isFile(file):
		return fmt.Errorf("path must be an absolute path, such as /dev/kvm, got %.80q", file)
	}
	for _, id := range b.IDs {
		if !strings.HasPrefix(id, "/") {
			continue
		}
		if hasFile {
			return fmt.Errorf("path must not be set when ids contains a device path, got ID %.80q and path %.80q",
				id, file)
		}
		if !isFile(id) {
			return fmt.Errorf("invalid path %.80q in ids: use a path such as /dev/fuse", id)
		}
	}
	return nil
}

// isFile reports whether s is a clean absolute path without a colon. Container engines treat a colon as a separator.
func isFile(s string) bool {
	return strings.HasPrefix(s, "/") && s != "/" && path.Clean(s) == s && !strings.Contains(s, ":")
}

// Path returns the path to the device file, or "" if the device has none. If the device ID is itself a path, it is
// returned as is. Otherwise, the group's path attribute is used.
func Path(g *api.DeviceGroup, id string) string {
	if strings.HasPrefix(id, "/") {
		return id
	}
	return g.Attributes[attributePath]
}

// Vendor returns the vendor whose toolkit adds the group's devices to containers, or "" if none is needed.
func Vendor(g *api.DeviceGroup) string { return g.Attributes[attributeVendor] }

// configured returns the devices from the configuration. It omits devices whose file does not exist.
func (f *Finder) configured() (groups []api.DeviceGroup, problems []string) {
	for _, g := range f.Static {
		missing := ""
		g.IDs = without(g.IDs, func(id string) bool {
			p := Path(&g, id)
			if p == "" {
				return false
			}
			err := checkFile(filepath.Join(f.Root, p), p)
			if err != nil && p != missing {
				missing = p
				problems = append(problems, fmt.Sprintf("device %s: %s", g.Type, err))
			}
			return err != nil
		})
		if len(g.IDs) > 0 {
			groups = append(groups, g)
		}
	}
	return groups, problems
}

// checkFile returns an error unless the file is a device, or a directory of devices such as /dev/dri.
func checkFile(file, name string) error {
	info, err := os.Stat(file)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s does not exist", name)
	case err != nil:
		return fmt.Errorf("failed to check %s: %w", name, err)
	case info.Mode()&fs.ModeDevice == 0 && !info.IsDir():
		return fmt.Errorf("%s is not a device", name)
	}
	return nil
}
