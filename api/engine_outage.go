package api

// DriverFault is a failure of the machine that keeps an installed driver from working.
type DriverFault string

const (
	// FaultEngine means that the container engine is dead or hung. Its containers may still be running.
	FaultEngine DriverFault = "engine"
	// FaultFirewall means that the engine has lost its firewall rules. No instance is moved because of it.
	FaultFirewall DriverFault = "firewall"
	// FaultDisk means that writes to the node's data directory hang, so nothing can start. It counts as a hung engine.
	FaultDisk DriverFault = "disk"
	// FaultFull means that a disk that the driver needs is DiskFull. No running instance is moved because of it.
	FaultFull DriverFault = "full"
)

// Outage reports whether the fault leaves the node unable to start and watch the driver's instances.
func (f DriverFault) Outage() bool { return f == FaultEngine || f == FaultDisk }

// Unhealthy reports whether the node is up, but one of its drivers has a fault.
func (n *Node) Unhealthy() bool {
	for _, d := range n.Drivers {
		if d.Fault != "" {
			return n.Status != NodeDown
		}
	}
	return false
}

// EngineDown reports whether the node has said that a container engine, or its disk, doesn't respond.
func (n *Node) EngineDown() bool {
	for _, d := range n.Drivers {
		if d.Fault.Outage() {
			return true
		}
	}
	return false
}

// EngineLost reports whether the node's engine has been down for longer than the grace period. The rules for a
// disconnected node then apply to those of its instances that don't answer.
func (n *Node) EngineLost() bool {
	return n.Disconnection != nil && n.Disconnection.Engine && n.Disconnection.Until.IsZero()
}
