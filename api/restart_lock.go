package api

import (
	"time"
)

// RestartLockTimeout is the time after which the restart lock expires if its holder hasn't rejoined. It is long enough
// for a server to shut down slowly and load a large state, but short enough that an abandoned lock doesn't delay an
// upgrade for long.
const RestartLockTimeout = 2 * time.Minute

// RestartLock allows a server to restart.
type RestartLock struct {
	Server string // name
	// Expires is when the lock expires unless it is released first. It is zero if the server needs no lock, because it
	// is the only voter or hasn't been added to a cluster.
	Expires time.Time `json:",omitzero"`
	// PausesWrites is true if the cluster has only two voters, and so has no majority during the restart.
	PausesWrites bool `json:",omitempty"`
}
