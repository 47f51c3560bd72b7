package membership

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"cube/api"
	"cube/internal/lib/identity"
	"cube/internal/lib/model"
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
)

// waitingMachines lists the machines that are waiting to be accepted. It is only kept in the leader's memory, because
// the machines keep retrying. It is safe for concurrent use.
type waitingMachines struct {
	mu    sync.Mutex
	byKey map[string]*waitingMachine
}

type waitingMachine struct {
	*model.Applicant
	since, lastSeen time.Time
	receipt         []byte // set once the machine has been accepted
}

func (m *waitingMachine) view() api.WaitingMachine {
	return api.WaitingMachine{ID: m.ID, Name: m.Name, Role: m.Role, Address: m.Address, Since: m.since, Edge: m.Edge}
}

func (w *waitingMachines) prune(now time.Time) {
	maps.DeleteFunc(w.byKey, func(_ string, m *waitingMachine) bool { return now.Sub(m.lastSeen) > waitingRetention })
}

// add records a request. If the machine has been accepted, add returns its receipt.
func (w *waitingMachines) add(a *model.Applicant, now time.Time) (receipt []byte, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	key := string(a.PublicKey)
	if m := w.byKey[key]; m != nil && slices.Equal(m.Ticket, a.Ticket) {
		m.lastSeen = now
		return m.receipt, nil
	}
	delete(w.byKey, key)
	w.prune(now)
	sameAddress := 0
	for _, m := range w.byKey {
		if m.Address == a.Address && m.receipt == nil {
			sameAddress++
		}
	}
	if len(w.byKey) >= maxWaiting || sameAddress >= maxWaitingPerAddress {
		return nil, api.Errorf(api.CodeBusy,
			"too many machines are waiting to be accepted. To skip the queue, use 'cube node invite'")
	}
	if w.byKey == nil {
		w.byKey = map[string]*waitingMachine{}
	}
	w.byKey[key] = &waitingMachine{Applicant: a, since: now, lastSeen: now}
	return nil, nil
}

// find returns the machine with the given join code, or nil. The caller must call confirm once the machine is a member.
func (w *waitingMachines) find(code *identity.EnteredCode, now time.Time) (found *waitingMachine, confirm func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.prune(now)
	for _, m := range w.byKey {
		if receipt, ok := code.Match(m.Applicant); ok {
			return m, func() {
				w.mu.Lock()
				defer w.mu.Unlock()
				m.receipt = receipt
			}
		}
	}
	return nil, nil
}

// list returns the machines that haven't been accepted yet, oldest first.
func (w *waitingMachines) list(now time.Time) []api.WaitingMachine {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.prune(now)
	var out []api.WaitingMachine
	for _, m := range w.byKey {
		if m.receipt == nil {
			out = append(out, m.view())
		}
	}
	slices.SortStableFunc(out, func(a, b api.WaitingMachine) int {
		return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.ID, b.ID))
	})
	return out
}
