package client

import (
	"errors"
	"fmt"

	"cube/client/driver"
)

func (c *Client) makeDrivers() error {
	list, err := c.cfg.NewDrivers(c.owner())
	if err != nil {
		return fmt.Errorf("failed to create drivers: %w", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drivers = list
	c.driverGeneration++
	return nil
}

func (c *Client) closeDrivers() error {
	c.mu.Lock()
	list := c.drivers
	c.drivers = nil
	c.mu.Unlock()
	var err error
	for _, d := range list {
		err = errors.Join(err, d.Close())
	}
	return err
}

// owner identifies the cluster and node that own the drivers' instances.
func (c *Client) owner() driver.Owner {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.driverOwner
}

// diskUser returns the driver that has a data directory of its own, or nil.
func (c *Client) diskUser() driver.DiskUser {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range c.drivers {
		if user, ok := d.(driver.DiskUser); ok {
			return user
		}
	}
	return nil
}

// imageStore returns the driver that pulls images, or nil if there is no such driver or the node has not joined a
// cluster yet.
func (c *Client) imageStore() driver.ImageStore {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range c.drivers {
		if store, ok := d.(driver.ImageStore); ok && c.driverOwner.ClusterID != "" {
			return store
		}
	}
	return nil
}

// imageVolumes returns the driver that keeps image volumes, or nil if there is none or the node has not joined a
// cluster yet.
func (c *Client) imageVolumes() driver.ImageVolumes {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range c.drivers {
		if v, ok := d.(driver.ImageVolumes); ok && c.driverOwner.ClusterID != "" {
			return v
		}
	}
	return nil
}

func (c *Client) tagResolver(name string) driver.TagResolver {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range c.drivers {
		if resolver, ok := d.(driver.TagResolver); ok && d.Name() == name {
			return resolver
		}
	}
	return nil
}
