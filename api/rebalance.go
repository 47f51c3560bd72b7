package api

import (
	"context"
	"time"
)

// RebalanceStage is the stage of a rebalance.
type RebalanceStage string

const (
	RebalanceMoving    RebalanceStage = "moving"    // moves are waiting or in progress
	RebalanceCancelled RebalanceStage = "cancelled" // no new moves are started; those in progress run to completion
	RebalanceComplete  RebalanceStage = "complete"
)

// MoveStage is the stage of a move.
type MoveStage string

const (
	MoveWaiting MoveStage = "waiting" // not started
	MoveActive  MoveStage = "moving"  // The move is waiting for the replacement to be placed and become healthy.
	MoveUndone  MoveStage = "undone"  // the replacement did not become healthy in time and is being stopped
	MoveDone    MoveStage = "done"    // the instance has moved
	MoveDropped MoveStage = "dropped" // the instance stays on its node
)

// Terminal reports whether the move has ended.
func (s MoveStage) Terminal() bool { return s == MoveDone || s == MoveDropped }

// RebalanceRequest starts or previews a rebalance.
type RebalanceRequest struct {
	Budget RebalanceBudget // defaults to DefaultRebalanceBudget
}

// Check applies the default budget if none is set, then validates the request.
func (r *RebalanceRequest) Check() error {
	if r.Budget == (RebalanceBudget{}) {
		r.Budget = DefaultRebalanceBudget()
	}
	return r.Budget.Check()
}

// RebalancePlan is a preview of a rebalance.
type RebalancePlan struct {
	Summary   string        // one line, such as "2 moves"
	Algorithm string        // default scheduling algorithm
	Moves     []PlannedMove // sorted by gain, highest first; never nil
	// More indicates that running another rebalance might move additional instances.
	More   bool          `json:",omitempty"`
	Nodes  []NodeOutcome // source and destination nodes, highest utilization first
	Before Levels
	After  Levels
	Looked int         // number of instances that were considered
	Left   []SkipCount `json:",omitempty"` // instances that were not considered, by reason
	Index  uint64      // Raft index of the state that the plan is based on
}

// PlannedMove is a move that a rebalance would make.
type PlannedMove struct {
	Allocation string  // allocation ID
	Name       string  // e.g. web[3]
	From, To   string  // node names
	Gain       float64 // in points; see RebalanceBudget.MinGain
	Why        string  // breakdown of the gain, such as "binpack +31, affinity +50"
}

// Levels summarizes utilization across all ready, eligible nodes. A node's utilization is that of its most heavily used
// resource.
type Levels struct {
	Fullest, Emptiest, Mean float64 // in percent
	Used                    int     // number of nodes with instances
}

// SkipCount is the number of instances that a rebalance skipped for a given reason.
type SkipCount struct {
	Instances int
	Why       string
}

// RebalanceStatus is the progress or result of the latest rebalance.
type RebalanceStatus struct {
	Stage     RebalanceStage `json:",omitempty"` // "" if no rebalance has ever run
	By        string         `json:",omitempty"`
	StartedAt time.Time      `json:",omitzero"`
	EndedAt   time.Time      `json:",omitzero"`
	Budget    RebalanceBudget
	Moves     []MoveView // never nil
}

// MoveView is the API representation of a move.
type MoveView struct {
	Allocation string  // allocation ID
	Name       string  // e.g. web[3]
	From, To   string  // node names
	Gain       float64 // in points; see RebalanceBudget.MinGain
	Stage      MoveStage
	Successor  string       `json:",omitempty"` // ID of the replacement allocation; "" until it is placed
	Phase      Phase        // phase of the replacement
	Health     HealthStatus // health of the replacement
	Text       string       // Text describes what the move is waiting for or how it ended.
}

// Active reports whether moves are waiting or in progress.
func (s *RebalanceStatus) Active() bool { return s.Stage != "" && s.EndedAt.IsZero() }

// Count returns the number of moves in the given stage.
func (s *RebalanceStatus) Count(stage MoveStage) (n int) {
	for i := range s.Moves {
		if s.Moves[i].Stage == stage {
			n++
		}
	}
	return n
}

// Rebalances is the API for rebalancing, which moves instances to the nodes the scheduler would choose given the
// current cluster state.
type Rebalances interface {
	PlanRebalance(ctx context.Context, r RebalanceRequest) (*RebalancePlan, error)
	BeginRebalance(ctx context.Context, r RebalanceRequest, w WriteMeta) (*RebalanceStatus, error)
	CancelRebalance(ctx context.Context, w WriteMeta) (*RebalanceStatus, error)
	Rebalance(ctx context.Context, q Query) (*RebalanceStatus, ReadMeta, error)
}

// RebalanceBudget limits the moves in a rebalance.
type RebalanceBudget struct {
	// MaxMoves limits the number of concurrent moves. It also limits how many moves can start within the interval set
	// by the Per field.
	MaxMoves int
	// Per is the length of the rate-limiting window for MaxMoves. If it is 0, the next move starts as soon as another
	// one finishes.
	Per time.Duration
	// MinGain is the minimum score improvement, in points, needed to justify a move. One point corresponds to a
	// scheduler score difference of 0.01.
	MinGain float64
}

// Limits on a rebalance.
const (
	// MaxRebalanceMoves is the maximum number of moves in a single rebalance. Large clusters may need more than one
	// rebalance.
	MaxRebalanceMoves = 500
	// MaxRebalancePer is the upper limit for RebalanceBudget.Per.
	MaxRebalancePer = 7 * 24 * time.Hour
	maxMinGain      = 1000
)

// DefaultRebalanceBudget returns a conservative budget that moves instances slowly and ignores marginal gains, such as
// making room for a single small instance.
func DefaultRebalanceBudget() RebalanceBudget { return RebalanceBudget{MaxMoves: 2, MinGain: 5} }

// Check returns an error if the budget is invalid.
func (b *RebalanceBudget) Check() error {
	switch {
	case b.MaxMoves < 1 || b.MaxMoves > MaxRebalanceMoves:
		return Errorf(CodeInvalid, "%w", outOfRange("max-moves", 1, MaxRebalanceMoves, b.MaxMoves))
	case b.Per < 0 || b.Per > MaxRebalancePer:
		return Errorf(CodeInvalid, "%w", outOfRange("per", 0, MaxRebalancePer, b.Per))
	case !(b.MinGain > 0) || b.MinGain > maxMinGain: // The negation also rejects NaN.
		return Errorf(CodeInvalid, "min-gain must be positive and at most %d, got %g", maxMinGain, b.MinGain)
	}
	return nil
}
