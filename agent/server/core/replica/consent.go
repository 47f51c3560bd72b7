package replica

import (
	"cmp"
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
			refusal = r.checkLosses(suspected, o)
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
	if err := r.authorizeConsent(c, p, clearance); err != nil {
		return Proposal{}, err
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

// authorizeConsent refuses a command that only passes the guard with a consent that its caller may not give.
func (r *Replica) authorizeConsent(c *fsm.Command, p *api.Permissions, clearance fsm.Clearance) error {
	consents := len(clearance.Loss)+len(clearance.Off) > 0
	if !consents || p == nil || p.Allows(api.CapExec, api.AllNamespaces) {
		return nil
	}
	_, err := r.machine.Judge(c, fsm.Clearance{}) // The caller's own attempt reports any other error.
	for _, l := range api.LossesOf(err) {
		saysOff := l.Kind == api.LossSecondWriter && clearance.SaysOff(l.Data.NodeID, l.Data.NodeName)
		if !saysOff && !clearance.CoversLoss(&l) {
			continue
		}
		if err := AuthorizeLoss(p, l); err != nil {
			return err
		}
	}
	return nil
}

// AuthorizeLoss returns an error unless the caller may accept the loss. Apply calls it for all that the guard finds.
func AuthorizeLoss(p *api.Permissions, l api.Loss) error {
	if mayAccept(p, l) {
		return nil
	}
	return api.Errorf(api.CodeForbidden, "%s can't accept the loss of data, because it lacks the %q capability", p.Who, api.CapExec).
		WithHint("Ask somebody with the role developer to run the command")
}

// mayAccept reports whether the caller may accept a loss. That is a person's decision, and a pipeline would repeat it
// in every run. A preview's data is an exception, because a pipeline may delete the whole preview. p may be nil.
func mayAccept(p *api.Permissions, l api.Loss) bool {
	namespace := api.NamespaceOf(cmp.Or(l.Data.Job, l.Job, l.Data.Volume, l.Name))
	return p == nil || api.IsPreview(namespace) || p.Allows(api.CapExec, namespace)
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
func (r *Replica) checkLosses(suspected []api.Loss, o Origin) error {
	l, err := r.CurrentLeadership()
	if err != nil {
		return err
	}
	losses := r.inspector.Inspect(l.Context(), suspected, o.Consent)
	if len(losses) == 0 {
		return nil
	}
	refusal := wording.LossError(losses)
	if losses[0].Name != "" && !mayAccept(o.Permissions, losses[0]) {
		refusal.Message += ".\nOnly somebody with the role developer can do that, and " + o.Who + " can't"
	}
	return refusal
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
