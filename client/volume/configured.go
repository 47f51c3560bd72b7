package volume

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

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
		v := api.NodeVolume{Name: b.Name, Path: b.Path, ReadOnly: *cmp.Or(b.ReadOnly, &system),
			Namespaces: b.Namespaces, System: system}
		all = append(all, v)
		if b.Shared {
			shared = append(shared, v)
		} else {
			volumes = append(volumes, v)
		}
	}
	return volumes, shared, api.CheckVolumes(all)
}

// Find returns the volumes whose directories exist. If some are missing, the error explains why.
func Find(static []api.NodeVolume) ([]api.NodeVolume, error) {
	var found []api.NodeVolume
	var problems []string
	for _, v := range static {
		info, err := os.Stat(v.Path)
		switch {
		case err != nil:
			problems = append(problems, fmt.Sprintf("volume %s: %s", v.Name, err))
		case !info.IsDir() && !v.System:
			problems = append(problems, fmt.Sprintf("volume %s: %s is not a directory", v.Name, v.Path))
		default:
			found = append(found, v)
		}
	}
	if len(problems) > 0 {
		return found, errors.New(strings.Join(problems, "; "))
	}
	return found, nil
}
