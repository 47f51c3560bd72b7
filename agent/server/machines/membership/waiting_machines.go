package membership

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/identity"
)

const (
	maxJoinRequest = 4 << 10
	// maxForwardedJoins limits how many unauthenticated join requests a server forwards to the leader at a time.
	maxForwardedJoins = 256
)

// Join requests are unauthenticated, so all state that a server keeps for them is bounded.
const (
	maxWaiting           = 1000
	maxWaitingPerAddress = 10
	// waitingRetention is how long a machine stays on the list after its last request. Machines retry every second.
	waitingRetention = 30 * time.Second
	// relistWait is how long a new leader's list may be incomplete. A machine's request to a silent leader has to time
	// out first.
	relistWait = 20 * time.Second
)

// waitingMachines lists the machines that are waiting to be accepted. It is only kept in the leader's memory, because
// the machines keep retrying. It is safe for concurrent use.
type waitingMachines struct {
	since time.Time // when the leadership began
	added signal.Broadcast

	mu    sync.Mutex
	byKey map[string]*waitingMachine
}

type waitingMachine struct {
	*model.Applicant
	since, lastSeen time.Time
}

func (m *waitingMachine) view() api.WaitingMachine {
	return api.WaitingMachine{ID: m.ID, Role: m.Role, Address: m.Address, Since: m.since, Edge: m.Edge}
}

func (w *waitingMachines) prune(now time.Time) {
	maps.DeleteFunc(w.byKey, func(_ string, m *waitingMachine) bool { return now.Sub(m.lastSeen) > waitingRetention })
}

// add records a request.
func (w *waitingMachines) add(a *model.Applicant, now time.Time) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	key := string(a.PublicKey)
	if m := w.byKey[key]; m != nil && slices.Equal(m.Ticket, a.Ticket) {
		// Only the networks may change while a code is shown. Callers of find may still read the old entry.
		updated := *m.Applicant
		updated.Networks = a.Networks
		w.byKey[key] = &waitingMachine{Applicant: &updated, since: m.since, lastSeen: now}
		return nil
	}
	delete(w.byKey, key)
	w.prune(now)
	sameAddress := 0
	for _, m := range w.byKey {
		if m.Address == a.Address {
			sameAddress++
		}
	}
	if len(w.byKey) >= maxWaiting || sameAddress >= maxWaitingPerAddress {
		return api.Errorf(api.CodeBusy,
			"too many machines are waiting to be accepted. To skip the queue, use 'cube node invite'")
	}
	if w.byKey == nil {
		w.byKey = map[string]*waitingMachine{}
	}
	w.byKey[key] = &waitingMachine{Applicant: a, since: now, lastSeen: now}
	w.added.Notify()
	return nil
}

// find returns the machine with the given join code and its receipt, or nil.
func (w *waitingMachines) find(code *identity.EnteredCode, now time.Time) (_ *waitingMachine, receipt []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.prune(now)
	for _, m := range w.byKey {
		if receipt, ok := code.Match(m.Applicant); ok {
			return m, receipt
		}
	}
	return nil, nil
}

func (w *waitingMachines) remove(a *model.Applicant) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.byKey, string(a.PublicKey))
}

// list returns the machines that haven't been accepted yet, oldest first.
func (w *waitingMachines) list(now time.Time) []api.WaitingMachine {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.prune(now)
	var out []api.WaitingMachine
	for _, m := range w.byKey {
		out = append(out, m.view())
	}
	slices.SortStableFunc(out, func(a, b api.WaitingMachine) int {
		return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.ID, b.ID))
	})
	return out
}
