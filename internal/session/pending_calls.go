package session

import (
	"context"
	"fmt"
	"sync"

	"cube/api"
)

// asked contains this side's calls that are waiting for a response.
type asked struct {
	mu    sync.Mutex
	last  uint32
	waits map[uint32]chan<- reply // nil if there are none
}

// add returns the number for a new call.
func (a *asked) add(answer chan<- reply) uint32 {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.waits == nil {
		a.waits = make(map[uint32]chan<- reply)
	}
	for {
		a.last++
		if _, taken := a.waits[a.last]; !taken { // numbers repeat after four billion calls
			a.waits[a.last] = answer
			return a.last
		}
	}
}

// take removes a call and returns its channel, or nil if the call is gone.
func (a *asked) take(number uint32) chan<- reply {
	a.mu.Lock()
	defer a.mu.Unlock()
	answer := a.waits[number]
	delete(a.waits, number)
	return answer
}

// answering contains the calls from the other side that are being answered.
type answering struct {
	mu    sync.Mutex
	calls map[uint32]context.CancelFunc
}

// start adds a call. It returns CodeBusy if there are too many, and errProtocol if the number is in use.
func (a *answering) start(number uint32, cancel context.CancelFunc) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.calls == nil {
		a.calls = make(map[uint32]context.CancelFunc)
	}
	if _, ok := a.calls[number]; ok {
		return fmt.Errorf("%w: duplicate call number %d", errProtocol, number)
	}
	if len(a.calls) >= maxAnswering {
		return api.Errorf(api.CodeBusy, "too many concurrent calls on this connection (%d): try again", maxAnswering)
	}
	a.calls[number] = cancel
	return nil
}

func (a *answering) stop(number uint32) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.calls, number)
}

// cancel cancels a call that is being answered.
func (a *answering) cancel(number uint32) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if cancel := a.calls[number]; cancel != nil {
		cancel()
	}
}
