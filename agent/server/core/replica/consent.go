package replica

import (
	"context"
	"errors"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// maxAttempts bounds the attempts at a command whose losses keep changing.
const maxAttempts = 6

// Inspector finds out what the state can't know about the losses that the guard suspects.
type Inspector interface {
	// Inspect asks the nodes, and returns the losses that are real, with their messages.
	Inspect(ctx context.Context, suspected []api.Loss, c api.Consent) []api.Loss
}

// InspectWith sets the inspector. Call it before this server can lead.
func (r *Replica) InspectWith(i Inspector) { r.inspector = i }

// Apply commits a log entry and returns its result. If the state machine rejects the command, the error is Result.Err,
// or has the code CodeDataLoss if the change needs consent. For any other error, the error code indicates either that
// nothing was written (CodeNotLeader, CodeBusy) or that the outcome is unknown (CodeUnknown).
func (r *Replica) Apply(body fsm.Body, o Origin) (fsm.Result, error) {
	if !fsm.Guarded(body) {
		return r.Begin(body, o).Wait()
	}
	clearance := fsm.Clearance{Consent: o.Consent}
	alone, overtaken := false, false
	for range maxAttempts {
		c := r.command(body, o)
		proposal, refusal := r.judge(c, o.Permissions, clearance, alone)
		if suspected := api.LossesOf(refusal); len(suspected) > 0 {
			refusal = r.checkLosses(suspected, o.Consent)
			if refusal == nil {
				clearance.Disproved = append(clearance.Disproved, suspected...)
				continue
			}
		}
		if refusal != nil {
			return r.refuse(c, refusal)
		}
		result, err := proposal.Wait()
		if !errors.Is(err, fsm.ErrStaleVerdict) {
			return result, err
		}
		// An entry about data makes all verdicts that are queued behind it stale. Most commands succeed at the second
		// attempt. So a command only holds up the other writers if it is about data itself, or has been overtaken
		// twice.
		alone = c.Verdict.Data || overtaken
		overtaken = true
	}
	return fsm.Result{}, fsm.ErrStaleVerdict
}

// judge enqueues a command with its verdict, or returns why it is refused. With alone, no other entry can come between
// the verdict and the command. That holds up all writers for one commit.
func (r *Replica) judge(c *fsm.Command, p *api.Permissions, clearance fsm.Clearance,
	alone bool) (_ Proposal, refusal error) {
	defer r.takeTurn(alone)()
	if alone {
		if err := r.awaitApplied(); err != nil {
			return Proposal{err: err}, nil
		}
	}
	c.Verdict, refusal = r.machine.Judge(c, clearance)
	if refusal != nil {
		return Proposal{}, refusal
	}
	if err := r.checkLockOut(p); err != nil {
		return Proposal{err: err}, nil
	}
	return r.enqueue(c), nil
}

// checkLockOut sends a write back to be authorized again if a namespace has got host access in the meantime. Call it
// after the verdict is made. If a namespace gets host access even later, the verdict becomes stale.
func (r *Replica) checkLockOut(p *api.Permissions) error {
	if p == nil {
		return nil
	}
	if marked := p.NewlyLockedOutOf(r.Snapshot().HostNamespaces()); marked != "" {
		return api.Errorf(api.CodeBusy, "namespace %s has just got host access: nothing was written, try again", marked)
	}
	return nil
}

// checkLosses returns nil if none of the losses is real.
func (r *Replica) checkLosses(suspected []api.Loss, c api.Consent) error {
	l, err := r.CurrentLeadership()
	if err != nil {
		return err
	}
	if losses := r.inspector.Inspect(l.Context(), suspected, c); len(losses) > 0 {
		return wording.LossError(losses)
	}
	return nil
}

// refuse commits a refused command's audit entry, but not the command, so that no later build can carry it out. The
// commit also proves that this server still leads, and has therefore judged the latest state.
func (r *Replica) refuse(c *fsm.Command, refusal error) (fsm.Result, error) {
	result, err := r.begin(c.Refused(refusal)).Wait()
	if err != nil {
		return result, err
	}
	result.Err = refusal
	return result, refusal
}
