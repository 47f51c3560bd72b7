package replica

import (
	"context"
	"errors"
	"slices"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// maxInspections bounds the attempts at a command whose losses keep changing.
const maxInspections = 3

// Inspector finds out what the state can't know about the losses that the guard has refused.
type Inspector interface {
	// Inspect asks the nodes, and returns the losses that are real, with their messages. r may be nil.
	Inspect(ctx context.Context, r *fsm.Refusal, c api.Consent) []api.Loss
}

// InspectWith sets the inspector. Call it before this server can lead.
func (r *Replica) InspectWith(i Inspector) { r.inspector = i }

// Apply commits a log entry and returns its result. If the state machine rejects the entry, the error is Result.Err,
// or has the code CodeDataLoss if the change needs consent. For any other error, the error code indicates either that
// nothing was written (CodeNotLeader, CodeBusy) or that the outcome is unknown (CodeUnknown).
func (r *Replica) Apply(body fsm.Body, o Origin) (fsm.Result, error) {
	result, err := r.Begin(body, o).Wait()
	for range maxInspections {
		refusal, refused := errors.AsType[*fsm.Refusal](err)
		if !refused {
			return result, err
		}
		l, deposed := r.CurrentLeadership()
		if deposed != nil {
			return result, deposed
		}
		losses := r.inspector.Inspect(l.Context(), refusal, o.Clearance.Consent)
		o.Clearance.Inspected = true
		for _, suspected := range refusal.Losses {
			key := fsm.LossKey(&suspected)
			if !slices.ContainsFunc(losses, func(l api.Loss) bool { return fsm.LossKey(&l) == key }) {
				o.Clearance.Disproved = append(o.Clearance.Disproved, key)
			}
		}
		// This attempt is made even if it must fail, so that the audit log gets the refusal.
		if result, err = r.Begin(body, o).Wait(); len(losses) > 0 && api.CodeOf(err) == api.CodeDataLoss {
			return result, wording.LossError(losses)
		}
	}
	if api.CodeOf(err) == api.CodeDataLoss {
		err = api.Errorf(api.CodeBusy, "the instances changed while Cube looked for their data: try again")
	}
	return result, err
}

// CheckRestore is the guard for replacing the whole state, which Raft does without a log entry.
func (r *Replica) CheckRestore(ctx context.Context, restored *fsm.Snapshot, c api.Consent) error {
	refusal := r.Snapshot().RestoreLosses(restored).Without(&fsm.Clearance{Consent: c})
	if losses := r.inspector.Inspect(ctx, refusal, c); len(losses) > 0 {
		return wording.LossError(losses)
	}
	return nil
}
