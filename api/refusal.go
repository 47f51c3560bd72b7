package api

import (
	"time"
)

// RefusalKind says what an instance has failed to reach.
type RefusalKind string

// Kinds of refusals. Each comment gives the meaning of RefusedTarget.Name.
const (
	RefusedPort     RefusalKind = "port"      // a service, whose port is not declared or doesn't allow the caller
	RefusedNeighbor RefusalKind = "neighbor"  // the service of a container that was called at its own address
	RefusedAddress  RefusalKind = "address"   // another IP address that is closed to containers, such as a node's
	RefusedMetadata RefusalKind = "metadata"  // the IP address of the cloud's metadata service
	UnresolvedWord  RefusalKind = "word"      // a single word that no search domain resolves
	UnresolvedName  RefusalKind = "full name" // a name that doesn't resolve, relative to Zone
	BrokenTunnel    RefusalKind = "tunnel"    // only in a RefusalView; nodes report this in their attributes
)

// RefusalView explains a recent refusal. Only the leader knows refusals, and it doesn't store them.
type RefusalView struct {
	Kind     RefusalKind
	Task     string // the task of the job that is being shown
	Incoming bool   `json:",omitempty"` // that task was called; otherwise it is the caller
	Count    uint64
	At       time.Time // the latest attempt
	Summary  string    // such as "web[0] was refused by db:5432 (12 times)"
	Fix      string    // what to change
}

// String returns the refusal as one line.
func (v RefusalView) String() string { return v.Summary + ": " + v.Fix }
