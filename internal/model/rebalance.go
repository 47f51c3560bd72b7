package model

import (
	"time"

	"cube/api"
	"cube/api/reason"
)

// Rebalance describes the current or most recent rebalance. It is persisted in the state store so that a new leader can
// resume it.
type Rebalance struct {
	Stage     api.RebalanceStage
	By        string    `json:",omitempty"` // user who started the rebalance; "" if unknown
	StartedAt time.Time // all timestamps use the leader's clock
	EndedAt   time.Time // zero while moves are waiting or in progress
	Budget    api.RebalanceBudget
	Moves     []Move // in execution order
}

// Active reports whether moves are waiting or in progress. It returns false for a nil rebalance.
func (r *Rebalance) Active() bool { return r != nil && r.EndedAt.IsZero() }

// Reason returns the reason recorded when the rebalance moves an instance between the given nodes.
func (r *Rebalance) Reason(from, to string) api.Reason {
	return reason.Rebalanced.New(from, to, r.By)
}

// Move is the migration of one instance to another node as part of a rebalance.
type Move struct {
	Allocation api.ID
	Job, Task  string
	Slot       uint32
	From, To   string  // node IDs
	Gain       float64 // in points; see RebalanceBudget.MinGain
	Stage      api.MoveStage
	BegunAt    time.Time  `json:",omitzero"`
	EndedAt    time.Time  `json:",omitzero"`
	Begun      uint64     `json:",omitempty"` // Raft index at which the move started
	Reason     api.Reason `json:",omitempty"` // why the move was dropped or undone
}

// InProgress reports whether the scheduler must act on the move.
func (m *Move) InProgress() bool { return m.Stage == api.MoveActive || m.Stage == api.MoveUndone }
