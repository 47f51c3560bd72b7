package model

import "cube/api"

// ConflictQuery asks a node what would keep a job from getting things that the whole machine shares.
type ConflictQuery struct {
	Job            string
	Driver         string
	Ports          []api.Port       `json:",omitempty"` // static ports that no allocation on the node has
	Networks       []api.JobNetwork `json:",omitempty"`
	ContainerNames []string         `json:",omitempty"`
}

// ConflictKind says what is wrong, and what a Conflict's Subject and Holder are.
type ConflictKind string

// The kinds of conflicts.
const (
	ConflictPort          ConflictKind = "port"           // a port number; a container, or "" for another program
	ConflictEdgePort      ConflictKind = "edge-port"      // a port number that the edge uses
	ConflictAddress       ConflictKind = "address"        // an address that the node doesn't have
	ConflictNoNetwork     ConflictKind = "no-network"     // an external network that is missing
	ConflictOwnNetwork    ConflictKind = "own-network"    // an external network that belongs to Cube
	ConflictSubnet        ConflictKind = "subnet"         // a subnet; a Docker network that overlaps it
	ConflictRoute         ConflictKind = "route"          // a subnet; the destination of a route that overlaps it
	ConflictContainerName ConflictKind = "container-name" // a name; the container that has it
)

// Conflict is a node's objection to one entry of a ConflictQuery.
type Conflict struct {
	Kind    ConflictKind
	Index   int // of the entry, in the query's list for this kind
	Subject string
	Holder  string `json:",omitempty"`
	Job     string `json:",omitempty"` // the holder's job, if it is Cube's
	Project string `json:",omitempty"` // the holder's project, if it is Docker Compose's
}
