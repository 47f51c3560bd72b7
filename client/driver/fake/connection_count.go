package fake

import (
	"context"

	"cube/api"
	"cube/client/driver"
)

// SetConnections simulates open connections to an allocation's ports.
func (e *Engine) SetConnections(allocation api.ID, n int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.connections[allocation] = n
}

// Connections implements driver.Driver.
func (d *Driver) Connections(ctx context.Context, h driver.Handle, _ []api.PortBinding) (int, error) {
	if err := d.injectFaults(ctx, "connections", h.Key); err != nil {
		return 0, err
	}
	d.engine.mu.Lock()
	defer d.engine.mu.Unlock()
	return d.engine.connections[h.Key.Allocation], nil
}
