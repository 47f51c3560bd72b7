package volumestore

import (
	"cmp"
	"fmt"
	"slices"

	"cube/api"
)

// Block is a volume block in a node's configuration.
type Block struct {
	Name       string
	Path       string
	ReadOnly   *bool // defaults to true for system paths
	Shared     bool
	Namespaces []string
}

// Static returns the volumes and the shared directories that the given configuration blocks define. It doesn't check
// that they exist.
func Static(blocks []Block) (volumes, shared []api.NodeVolume, _ error) {
	var all []api.NodeVolume
	byName := func(a, b Block) int { return cmp.Compare(a.Name, b.Name) }
	for _, b := range slices.SortedFunc(slices.Values(blocks), byName) {
		if b.Namespaces != nil && len(b.Namespaces) == 0 {
			return nil, nil, fmt.Errorf("volume %.80q: namespaces must not be empty", b.Name)
		}
		system := isSystem(b.Path)
		readOnly := system
		if b.ReadOnly != nil {
			readOnly = *b.ReadOnly
		}
		v := api.NodeVolume{Name: b.Name, Path: b.Path, ReadOnly: readOnly, Namespaces: b.Namespaces, System: system}
		all = append(all, v)
		if b.Shared {
			shared = append(shared, v)
		} else {
			volumes = append(volumes, v)
		}
	}
	return volumes, shared, api.CheckVolumes(all)
}
