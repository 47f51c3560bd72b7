package cluster

import (
	"fmt"
	"syscall"
)

// Freeze suspends a server with SIGSTOP to simulate a power failure: the server stops responding without closing its
// connections. Use Kill to terminate it afterwards.
func (c *Cluster) Freeze(i int) error {
	s := c.servers[i]
	if s.process == nil {
		return fmt.Errorf("server %s is down", s.name)
	}
	if err := syscall.Kill(s.process.PID(), syscall.SIGSTOP); err != nil {
		return fmt.Errorf("failed to freeze server %s: %w", s.name, err)
	}
	return nil
}
