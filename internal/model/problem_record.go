package model

import (
	"time"

	"cube/api"
)

// ProblemRecord is what a new leader must know about a problem. The problem itself is always derived from the facts.
// Stored records are immutable.
type ProblemRecord struct {
	// Receiver is the webhook that was notified of the problem. A record without a receiver only stores when the
	// problem began.
	Receiver string `json:",omitempty"`

	// These are as in api.Problem.
	ID        string
	Kind      string
	Object    api.ProblemObject
	Name      string
	Namespace string `json:",omitempty"`
	NodeID    string `json:",omitempty"`
	Since     time.Time

	// The rest describes the latest message to the receiver.
	Summary  string       `json:",omitempty"` // quoted when the problem ends, as the facts are gone by then
	Severity api.Severity `json:",omitempty"`
	Told     []string     `json:",omitempty"` // the facts that were already reported, such as sites; sorted
	ToldAt   time.Time    `json:",omitzero"`
	Ended    bool         `json:",omitempty"` // the record only remains to recognize flapping
	Returns  int          `json:",omitempty"` // how often the problem has come back soon after it had ended
}

// RecordOf returns the record of a problem of which nobody has been told.
func RecordOf(p *api.Problem) ProblemRecord {
	return ProblemRecord{ID: p.ID, Kind: p.Kind, Object: p.Object, Name: p.Name, Namespace: p.Namespace(),
		NodeID: p.NodeID, Since: p.Since}
}

// ProblemMessage is a finished message about problems, which waits for its delivery.
type ProblemMessage struct {
	Body   string // opaque to the state machine
	Urgent bool   `json:",omitempty"` // it announces an error
}
