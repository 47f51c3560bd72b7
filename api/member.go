package api

// Role is the role of an agent.
type Role string

const (
	RoleServer Role = "server"
	RoleClient Role = "client"
)

// MemberStatus is the status of a member according to gossip.
type MemberStatus string

const (
	MemberAlive  MemberStatus = "alive"
	MemberFailed MemberStatus = "failed"
	MemberLeft   MemberStatus = "left"
)

// Member is an agent as seen by the gossip protocol. Gossip data can be inaccurate, so it is never the sole basis for
// stopping or removing anything.
type Member struct {
	ID         string // Raft ID for servers, node ID for clients
	NodeID     string // node ID, if the agent also runs a client
	Name       string
	Role       Role
	Status     MemberStatus
	Datacenter string
	Version    string
	GossipAddr string // host:port
	RPCAddr    string // address for sessions and Raft; servers only
	HTTPAddr   string
	ClusterID  string // "" if not known yet
	HasState   bool   // whether the server has Raft state; servers only
	Expect     int    // value of -bootstrap-expect; servers only
	// ExternalAddress is the IP address at which other networks reach an agent that has a private address.
	ExternalAddress string `json:",omitempty"`
	// StateVersions is a comma-separated list of the state versions (FSM version and formats) that the server
	// supports.
	StateVersions string `json:",omitempty"`
	Incompatible  string `json:",omitempty"` // why this member is incompatible with the responding server
	Leader        bool   `json:",omitempty"` // filled in by the responding server
	Voter         bool   `json:",omitempty"` // filled in by the responding server
}

// RefusedClient is a machine that says it is a client of another cluster. It may be anybody, so only its address is
// kept.
type RefusedClient struct {
	Address string // source IP address of the connection
}
