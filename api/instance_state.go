package api

// InstanceState summarizes an instance's phase, health and desired state in one word.
type InstanceState string

const (
	StateFailed       InstanceState = "failed"
	StateLost         InstanceState = "lost"
	StateFailing      InstanceState = "failing" // the instance crashed or failed to start, and the node is retrying
	StateUnhealthy    InstanceState = "unhealthy"
	StateUnplaced     InstanceState = "unplaced" // the slot needs an instance, but none has been placed
	StateDisconnected InstanceState = "disconnected"
	StateStarting     InstanceState = "starting" // the instance is not healthy yet
	StateStopping     InstanceState = "stopping"
	StateRunning      InstanceState = "running" // the instance is running and healthy
	StateComplete     InstanceState = "complete"
	StateStopped      InstanceState = "stopped"
)

// InstanceStates returns all states, worst first.
func InstanceStates() []InstanceState {
	return []InstanceState{StateFailed, StateLost, StateFailing, StateUnhealthy, StateUnplaced, StateDisconnected,
		StateStarting, StateStopping, StateRunning, StateComplete, StateStopped}
}

// State returns the state of the instance.
func (r *AllocationRow) State() InstanceState {
	switch {
	case r.Phase == PhaseFailed:
		return StateFailed
	case r.Phase == PhaseLost:
		return StateLost
	case r.Phase == PhaseComplete && r.Desired == DesiredRun:
		return StateComplete
	case r.Phase == PhaseComplete:
		return StateStopped
	case r.Desired == DesiredStop:
		return StateStopping
	case r.Disconnected:
		return StateDisconnected
	case r.Health == HealthHealthy:
		return StateRunning
	case r.Health == HealthUnhealthy:
		return StateUnhealthy
	case r.Failure != FailureNone || r.Restarts > 0:
		return StateFailing
	}
	return StateStarting
}

// Note explains why the instance is stopping or not running. It returns "" if no explanation applies.
func (a *Allocation) Note() string {
	switch {
	case a.Phase == PhaseComplete:
		return ""
	case a.Desired == DesiredStop && a.DesiredReason != "":
		return a.DesiredReason
	case a.Phase != PhaseRunning || a.Restarts > 0 || a.Health != HealthHealthy:
		return a.Message
	}
	return ""
}
