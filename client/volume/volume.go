// Package volume manages a node's volumes, whether statically configured or created through the API.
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
	Name     string
	Path     string
	ReadOnly bool
	Shared   bool
}

// Static returns the volumes defined by the given configuration blocks. Checking that their directories exist is left
// to Find.
func Static(blocks []Block) ([]api.NodeVolume, error) {
	var volumes []api.NodeVolume
	for _, b := range blocks {
		volumes = append(volumes, api.NodeVolume{Name: b.Name, Path: b.Path, ReadOnly: b.ReadOnly, Shared: b.Shared})
	}
	slices.SortFunc(volumes, func(a, b api.NodeVolume) int { return cmp.Compare(a.Name, b.Name) })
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
		case !info.IsDir():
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
