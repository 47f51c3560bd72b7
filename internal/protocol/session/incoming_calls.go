package session

import (
	"context"
	"fmt"
	"sync"

	"cube/api"
)

// maxIncomingCalls limits the number of concurrent calls handled per session. Nodes only make a few calls at a time,
// but a server forwards hundreds when all of its nodes register at once.
const maxIncomingCalls = 8192

// outgoingCalls tracks the calls that are waiting for a response from the peer.
type outgoingCalls struct {
	mu      sync.Mutex
	last    uint32
	pending map[uint32]chan<- reply // allocated on first use
}

// add registers a call and returns its sequence number.
func (a *outgoingCalls) add(replyCh chan<- reply) uint32 {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.pending == nil {
		a.pending = make(map[uint32]chan<- reply)
	}
	for {
		a.last++
		if _, taken := a.pending[a.last]; !taken {
			// The counter wraps around after four billion calls, so skip numbers that are still in use.
			a.pending[a.last] = replyCh
			return a.last
		}
	}
}

// remove unregisters a call and returns its reply channel, or nil if the call is not pending.
func (a *outgoingCalls) remove(number uint32) chan<- reply {
	a.mu.Lock()
	defer a.mu.Unlock()
	replyCh := a.pending[number]
	delete(a.pending, number)
	return replyCh
}

// incomingCalls tracks in-flight calls received from the peer.
type incomingCalls struct {
	mu    sync.Mutex
	calls map[uint32]context.CancelFunc
}

// start registers a call. It returns a CodeBusy error if too many calls are in flight, or errProtocol if the sequence
// number is already in use.
func (a *incomingCalls) start(number uint32, cancel context.CancelFunc) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.calls == nil {
		a.calls = make(map[uint32]context.CancelFunc)
	}
	if _, ok := a.calls[number]; ok {
		return fmt.Errorf("%w: duplicate call ID %d", errProtocol, number)
	}
	if len(a.calls) >= maxIncomingCalls {
		return api.Errorf(api.CodeBusy, "too many concurrent calls on this connection (%d): try again",
			maxIncomingCalls)
	}
	a.calls[number] = cancel
	return nil
}

func (a *incomingCalls) stop(number uint32) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.calls, number)
}

// cancel cancels the context of a running handler.
func (a *incomingCalls) cancel(number uint32) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if cancel := a.calls[number]; cancel != nil {
		cancel()
	}
}
