package model

// InstallFacts is what 'cube install' must know about a machine, whether or not an agent runs there.
type InstallFacts struct {
	Name, HostName string // Name is from the configuration, or else the host name
	// Address is the one that an agent would advertise. PublicAddress is empty if no interface has one.
	Address, PublicAddress string
	Docker                 bool // an engine listens

	// Cluster is the ID of the cluster that has admitted the machine. ServerID and NodeID are set for its roles.
	Cluster, ServerID, NodeID string `json:",omitempty"`
	DataDir                   string
	// OtherAgent is a process that uses DataDir, but isn't the package's service.
	OtherAgent int `json:",omitempty"`

	// Configured means that the package's configuration exists. The fields below it are from there.
	Configured   bool
	Client, Edge bool
	Join         []string `json:",omitempty"`
	WebPorts     []int    // for HTTP and HTTPS
	// TakenPorts has those of an agent's TCP ports that other programs use. It is empty once an agent has run.
	TakenPorts []int `json:",omitempty"`
}
