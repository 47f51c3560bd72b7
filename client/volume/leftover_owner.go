package volume

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"cube/api"
)

const ownerPrefix = ".owner-"

// saveOwner records which namespaces a volume's data belongs to, because the data can outlive the volume.
func (s *Store) saveOwner(name string) error {
	return os.WriteFile(s.path(ownerPrefix+name), []byte(s.made[name].Namespaces.String()), 0o600)
}

// checkLeftoverOwner returns an error if a new volume would contain data from another namespace.
func (s *Store) checkLeftoverOwner(c api.VolumeChange) error {
	if !s.exists(c.Name) || isEmpty(s.path(c.Name)) {
		return nil
	}
	var owners api.NamespaceList
	if text, err := os.ReadFile(s.path(ownerPrefix + c.Name)); err == nil {
		owners = strings.Split(string(text), ", ")
	} else if !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("failed to read the owner of volume %s: %w", c.Name, err)
	}
	if !owners.Allows(c.Namespaces.String()) { // A new volume has exactly one namespace.
		return api.Errorf(api.CodeConflict,
			"deleted volume %s left behind data that belongs to another namespace: choose another name", c.Name)
	}
	return nil
}
