// Package driverset holds the node's drivers, which are recreated when it joins a cluster. It also removes what they
// have started under a previous identity.
package driverset

import (
	"errors"
	"fmt"
	"sync"

	"github.com/hashicorp/go-hclog"

	"cube/client/core/state"
	"cube/client/driver"
)

// Config holds what a Set needs.
type Config struct {
	Log         hclog.Logger
	Owner       driver.Owner // as of the start
	Previous    []state.PreviousIdentity
	NewDrivers  func(driver.Owner) ([]driver.Driver, error)
	RemoveFiles RemoveFilesFunc
}

// Set holds the node's current drivers. It is safe for concurrent use.
type Set struct {
	cfg Config

	mu         sync.Mutex // guards the fields below
	current    driver.Owner
	drivers    []driver.Driver
	generation int
}

// New returns a Set.
func New(cfg Config) *Set {
	return &Set{cfg: cfg, current: cfg.Owner}
}

// All returns the drivers, and a number that changes each time they are recreated.
func (s *Set) All() (drivers []driver.Driver, generation int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.drivers, s.generation
}

// SetCluster changes the owner for the next Open. An empty ID means that the node has left its cluster.
func (s *Set) SetCluster(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current.ClusterID = id
}

// Open creates the drivers for the current owner.
func (s *Set) Open() error {
	list, err := s.cfg.NewDrivers(s.Owner())
	if err != nil {
		return fmt.Errorf("failed to create drivers: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drivers = list
	s.generation++
	return nil
}

// Close closes the drivers. The set is empty until the next Open.
func (s *Set) Close() error {
	s.mu.Lock()
	list := s.drivers
	s.drivers = nil
	s.mu.Unlock()
	var err error
	for _, d := range list {
		err = errors.Join(err, d.Close())
	}
	return err
}

// Owner identifies the cluster and node that own the drivers' instances.
func (s *Set) Owner() driver.Owner {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}

// DiskUser returns the driver that has a data directory of its own, or nil.
func (s *Set) DiskUser() driver.DiskUser {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.drivers {
		if user, ok := d.(driver.DiskUser); ok {
			return user
		}
	}
	return nil
}

// ImageStore returns the driver that pulls images, or nil if there is no such driver or the node has not joined a
// cluster yet.
func (s *Set) ImageStore() driver.ImageStore {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.drivers {
		if store, ok := d.(driver.ImageStore); ok && s.current.ClusterID != "" {
			return store
		}
	}
	return nil
}

// ConflictFinder returns the named driver if it can look for conflicts, or else nil.
func (s *Set) ConflictFinder(name string) driver.ConflictFinder {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.drivers {
		if finder, ok := d.(driver.ConflictFinder); ok && d.Name() == name {
			return finder
		}
	}
	return nil
}

// TagResolver returns the named driver if it uses registries, or else nil.
func (s *Set) TagResolver(name string) driver.TagResolver {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.drivers {
		if resolver, ok := d.(driver.TagResolver); ok && d.Name() == name {
			return resolver
		}
	}
	return nil
}
