package client

import (
	"cmp"
	"slices"
	"time"

	"cube/api"
)

// applyHookFailures restarts or stops the allocation if any hook in the current run has failed permanently.
func (a *allocation) applyHookFailures(p *policy, now time.Time) {
	if p == nil {
		return
	}
	for i := range a.Hooks {
		h := &a.Hooks[i]
		if !a.currentHook(h) || !h.ended() || h.StopReason != "" || h.Status.Phase != api.PhaseFailed {
			continue
		}
		reason := h.hookReason(h.Status.Message)
		switch {
		case h.Kind == api.KindPrestart && a.Stage == stagePending:
			a.recordHookFailure(h)
			a.restartOrFail(p, restartRequest{reason: reason}, now)
			return
		case h.Kind == api.KindSidecar && a.Stage == stageRunning:
			a.recordHookFailure(h)
			a.stopFailed(reason)
			return
		}
	}
}

// recordHookFailure copies the result of a failed hook to the allocation's status.
func (a *allocation) recordHookFailure(h *allocation) {
	a.setStatus(func(s *api.AllocationStatus) {
		s.Failure = cmp.Or(h.Status.Failure, api.FailureExit)
		s.ExitCode = h.Status.ExitCode
		s.Signal = h.Status.Signal
		s.FinishedAt = h.Status.FinishedAt
	})
}

// reportMissingImage notifies the servers when a sidecar can't pull its image, so that deployments don't wait for the
// allocation. If the sidecar sets force_pull, this can happen even after the main instance has started.
func (a *allocation) reportMissingImage() {
	if a.Stage != stageRunning {
		return
	}
	missing := slices.ContainsFunc(a.Hooks, func(h allocation) bool {
		return a.currentHook(&h) && h.Status.Failure == api.FailureImage
	})
	a.setStatus(func(s *api.AllocationStatus) {
		if missing {
			s.Failure = api.FailureImage
		} else if s.Failure == api.FailureImage {
			s.Failure = api.FailureNone
		}
	})
}

// finishCleanup marks the allocation as terminal once its last hook has finished.
func (a *allocation) finishCleanup() {
	phase, message := a.Outcome.Phase, a.Outcome.Message
	for i := range a.Hooks {
		if h := &a.Hooks[i]; h.Kind == api.KindPoststop && h.Status.Phase == api.PhaseFailed {
			message = api.JoinReasons(message, h.hookReason(h.Status.Message))
		}
	}
	a.Stage, a.Outcome = stageTerminal, nil
	a.setStatus(func(s *api.AllocationStatus) { s.Phase, s.Message = phase, message })
}
