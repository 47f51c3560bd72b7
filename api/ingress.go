package api

// EdgeInfo describes an edge node's listeners.
type EdgeInfo struct {
	HTTPPort  int
	HTTPSPort int
	Local     bool `json:",omitempty"` // see EdgeModeLocal
}

// EdgeMode says whether a client whose configuration leaves it open is an edge. The node remembers its mode.
type EdgeMode string

const (
	EdgeModeOn    EdgeMode = "on"
	EdgeModeOff   EdgeMode = "off"
	EdgeModeLocal EdgeMode = "local" // only accepts connections from its own machine
)

// Check returns an error if m is not a known mode.
func (m EdgeMode) Check() error {
	return checkChoice("edge mode", m, []EdgeMode{EdgeModeOn, EdgeModeOff, EdgeModeLocal})
}

// AttributeEdgeUndecided is set on a node for which nobody has said whether it is an edge.
const AttributeEdgeUndecided = "edge.undecided"
