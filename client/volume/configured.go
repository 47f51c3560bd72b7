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

// Static returns the volumes defined by the given configuration blocks. Checking that their directories exist is left
// to Find.
func Static(blocks []Block) ([]api.NodeVolume, error) {
	var volumes []api.NodeVolume
	for _, b := range blocks {
		if b.Namespaces != nil && len(b.Namespaces) == 0 {
			return nil, fmt.Errorf("volume %.80q: namespaces must not be empty", b.Name)
		}
		system := isSystem(b.Path)
		volumes = append(volumes, api.NodeVolume{Name: b.Name, Path: b.Path, ReadOnly: *cmp.Or(b.ReadOnly, &system),
			Shared: b.Shared, Namespaces: b.Namespaces, System: system})
	}
	slices.SortStableFunc(volumes, func(a, b api.NodeVolume) int { return cmp.Compare(a.Name, b.Name) })
	return volumes, api.CheckVolumes(volumes)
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
