package client

import (
	"errors"
	"fmt"
	"sync"

	"github.com/hashicorp/go-hclog"

	"cube/client/driver"
)

// driversetConfig holds what a Set needs.
type driversetConfig struct {
	Log        hclog.Logger
	Owner      driver.Owner // as of the start
	Previous   []previousIdentity
	NewDrivers func(driver.Owner) ([]driver.Driver, error)
}

// driverSet holds the node's current drivers. It is safe for concurrent use.
type driverSet struct {
	cfg driversetConfig

	mu         sync.Mutex // guards the fields below
	current    driver.Owner
	drivers    []driver.Driver
	generation int
}

// newDriverset returns a Set.
func newDriverset(cfg driversetConfig) *driverSet {
	return &driverSet{cfg: cfg, current: cfg.Owner}
}

// all returns the drivers, and a number that changes each time they are recreated.
func (s *driverSet) all() (drivers []driver.Driver, generation int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.drivers, s.generation
}

// setCluster changes the owner for the next Open. An empty ID means that the node has left its cluster.
func (s *driverSet) setCluster(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current.ClusterID = id
}

// makeDrivers creates the drivers for the current owner.
func (s *driverSet) makeDrivers() error {
	list, err := s.cfg.NewDrivers(s.owner())
	if err != nil {
		return fmt.Errorf("failed to create drivers: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drivers = list
	s.generation++
	return nil
}

// closeDrivers closes the drivers. The set is empty until the next Open.
func (s *driverSet) closeDrivers() error {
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

// owner identifies the cluster and node that own the drivers' instances.
func (s *driverSet) owner() driver.Owner {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}

// diskUser returns the driver that has a data directory of its own, or nil.
func (s *driverSet) diskUser() driver.DiskUser {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.drivers {
		if user, ok := d.(driver.DiskUser); ok {
			return user
		}
	}
	return nil
}

// imageStore returns the driver that pulls images, or nil if there is no such driver or the node has not joined a
// cluster yet.
func (s *driverSet) imageStore() driver.ImageStore {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.drivers {
		if store, ok := d.(driver.ImageStore); ok && s.current.ClusterID != "" {
			return store
		}
	}
	return nil
}

// imageVolumes returns the driver that keeps image volumes, or nil if there is none or the node has not joined a
// cluster yet.
func (s *driverSet) imageVolumes() driver.ImageVolumes {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.drivers {
		if v, ok := d.(driver.ImageVolumes); ok && s.current.ClusterID != "" {
			return v
		}
	}
	return nil
}

// tagResolver returns the named driver if it uses registries, or else nil.
func (s *driverSet) tagResolver(name string) driver.TagResolver {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.drivers {
		if resolver, ok := d.(driver.TagResolver); ok && d.Name() == name {
			return resolver
		}
	}
	return nil
}
