package api

import "time"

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

// DefaultRebalancePer is the default rate limit interval for automatic rebalances.
const DefaultRebalancePer = 10 * time.Minute

// Check returns an error if the budget is invalid.
func (b *RebalanceBudget) Check() error {
	switch {
	case b.MaxMoves < 1 || b.MaxMoves > MaxRebalanceMoves:
		return Errorf(CodeInvalid, "%w", outOfRange("max_moves", 1, MaxRebalanceMoves, b.MaxMoves))
	case b.Per < 0 || b.Per > MaxRebalancePer:
		return Errorf(CodeInvalid, "%w", outOfRange("per", 0, MaxRebalancePer, b.Per))
	case !(b.MinGain > 0) || b.MinGain > maxMinGain:
		return Errorf(CodeInvalid, "min_gain must be positive and at most %d, got %g", maxMinGain, b.MinGain)
	}
	return nil
}
