package model

import "cube/api"

// Assignment is an allocation as sent to its node.
type Assignment struct {
	ID      api.ID
	Job     string
	Version uint64
	Task    string
	Slot    uint32
	Desired api.Desired
	// SkipShutdownDelay tells the node to ignore the task's ShutdownDelay. It applies only to DesiredStop.
	SkipShutdownDelay bool
	// SkipDrain tells the node not to wait for open connections. It applies only to DesiredStop.
	SkipDrain bool
	// Moved is set if the allocation replaces an instance that is migrating from another node (see Task.MigrateTimes).
	Moved    bool
	Ports    []api.PortBinding
	Devices  []api.DeviceClaim
	Restarts uint32 // last recorded restart count; the node resumes counting from here
	Phase    api.Phase
	Seq      uint64
	// HadVolumes lists the task's volumes that the node has reported before. It must not create them again.
	HadVolumes []string
	Address    string // the address of the slot; empty if it has none
	TokenIndex uint64 // see AllocationRow.TokenIndex
}

// Directive tells a node what to do with an instance in its inventory.
type Directive uint8

const (
	DirectiveRun      Directive = iota // keep the instance running
	DirectiveStop                      // stop the instance; it should no longer be running
	DirectiveUnknown                   // stop the instance; the servers have no record of it
	DirectiveShutdown                  // stop the instance gracefully; its resources are still reserved
	DirectiveHold                      // keep the instance for now, although the restored state has no record of it
)
