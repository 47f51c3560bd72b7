package api

import (
	"slices"
	"time"

	"cube/api/brief"
)

// Values of Disconnect.Reconcile, which selects the instance to keep when a node reconnects after its instance was
// replaced.
const (
	ReconcileOriginal    = "keep_original"
	ReconcileReplacement = "keep_replacement"
	ReconcileLongest     = "longest_running"
)

// ReconcileModes returns the valid values for Disconnect.Reconcile.
func ReconcileModes() []string {
	return []string{ReconcileOriginal, ReconcileReplacement, ReconcileLongest}
}

// Disconnect defines what happens to a task's instances when their node disconnects.
type Disconnect struct {
	// LostAfter is how long an instance is kept after its node is declared down. If it is 0, the instance is lost
	// immediately.
	LostAfter time.Duration `json:",omitempty"`
	// Replace controls whether a replacement starts immediately. If false, no replacement starts until the instance is
	// marked lost.
	Replace bool
	// Reconcile determines whether the original instance or its replacement is kept when the node reconnects.
	Reconcile string
	// StopOnClientAfter is how long a client can be out of contact with the servers before the client itself stops the
	// instances. Zero disables this behavior.
	StopOnClientAfter time.Duration `json:",omitempty"`
}

// MinStopOnClientAfter is the lower limit for StopOnClientAfter. It gives the cluster time to elect a leader and
// clients time to switch servers. With a shorter timeout, the loss of a single server could cause clients to stop all
// of their instances.
const MinStopOnClientAfter = 5 * time.Second

// MaxLostAfter is the upper limit for LostAfter and StopOnClientAfter.
const MaxLostAfter = 365 * 24 * time.Hour

// IsZero reports whether all settings have their default values, in which case the block is omitted from JSON output.
// See Update.IsZero.
func (d Disconnect) IsZero() bool { return d == DefaultDisconnect() || d == Disconnect{} }

// UnmarshalJSON applies defaults for missing keys and rejects unknown keys.
func (d *Disconnect) UnmarshalJSON(b []byte) error {
	type plain Disconnect // avoids infinite recursion
	p := plain(DefaultDisconnect())
	if err := DecodeJSON(b, &p); err != nil {
		return err
	}
	*d = Disconnect(p)
	return nil
}

// Tolerated reports whether instances get a grace period after their node is declared down.
func (d Disconnect) Tolerated() bool { return d.LostAfter > 0 }

func (d Disconnect) validate() error {
	switch {
	case d.IsZero():
		return nil
	case d.LostAfter != 0 && !inRange(d.LostAfter, time.Second, MaxLostAfter):
		return errorAt("lost_after", "lost_after must be between 1s and 1 year, got %s; remove it to replace instances as soon as their node goes down", brief.Duration(d.LostAfter))
	case !slices.Contains(ReconcileModes(), d.Reconcile):
		return notOneOf("reconcile", d.Reconcile, ReconcileModes()...)
	case !d.Tolerated() && !d.Replace:
		return errorAt("replace",
			"replace requires lost_after: without it, instances are replaced as soon as their node goes down")
	case !d.Tolerated() && d.Reconcile != ReconcileOriginal:
		return errorAt("reconcile", "reconcile requires lost_after: otherwise, the replacement is always kept")
	case !d.Replace && d.Reconcile != ReconcileOriginal:
		return errorAt("reconcile",
			"reconcile is not allowed with replace = false: there is no replacement to reconcile with")
	case d.StopOnClientAfter != 0 && !inRange(d.StopOnClientAfter, MinStopOnClientAfter, MaxLostAfter):
		return outOfRange("stop_on_client_after", MinStopOnClientAfter, MaxLostAfter, d.StopOnClientAfter)
	case d.Tolerated() && d.StopOnClientAfter >= d.LostAfter:
		return errorAt("stop_on_client_after", "stop_on_client_after must be less than lost_after (%s), got %s: otherwise, an instance could still be running when its replacement starts", brief.Duration(d.LostAfter),
			brief.Duration(d.StopOnClientAfter))
	}
	return nil
}

// validateFor rejects settings that the job type does not support.
func (d Disconnect) validateFor(kind JobType) error {
	switch {
	case !kind.EveryNode() || d.IsZero():
		return nil
	case !d.Replace:
		return errorAt("replace", "replace is not allowed in a %s job: its instances never move to other nodes", kind)
	case d.Reconcile != ReconcileOriginal:
		return errorAt("reconcile", "reconcile is not allowed in a %s job: its instances never move to other nodes",
			kind)
	}
	return nil
}

// Disconnection describes the last time a node was disconnected. It is only recorded if some of the node's instances
// have a grace period (see Disconnect.LostAfter), or if its engine was lost.
type Disconnection struct {
	Since time.Time // when the node was declared down, according to the leader's clock
	Until time.Time `json:",omitzero"` // when the node became ready again; zero if it is still disconnected
	// Engine is set if only the container engine was lost; see Node.EngineLost.
	Engine bool `json:",omitempty"`
}

// Disconnected reports whether the node is disconnected, or has reconnected but not yet reported its instances.
// Instances keep their last known status until that report arrives.
func (n *Node) Disconnected() bool {
	return n.Disconnection != nil && !n.Disconnection.Engine && n.Disconnection.Until.IsZero()
}

// DisconnectedInstance describes an instance on a disconnected node.
type DisconnectedInstance struct {
	Since  time.Time // when the node was declared down
	LostAt time.Time // when the instance will be marked lost
}
