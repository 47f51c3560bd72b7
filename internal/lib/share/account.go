package share

import (
	"context"
	"sync"

	"cube/api"
)

// freeBytes is what an account can hold without asking its pool. Small requests, such as those that stop a job or
// revoke a token, must pass however busy the server is.
const freeBytes = 32 << 10

// Account counts the bytes that one request holds, until it is closed. It is safe for concurrent use.
//
// The pool follows the Soft rule, except that a request may grow as long as the other requests are below the limit.
// So a request of any size passes eventually. The caller of Charge must therefore limit the size of one request.
type Account struct {
	Pool   *Pool
	Holder string
	Limit  int64

	mu             sync.Mutex // guards the fields below
	charged, taken int64
}

// Charge adds n bytes, or returns CodeBusy.
func (a *Account) Charge(n int64) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.growTo(a.charged + n)
}

// Cover is like Charge for n bytes that replace what the request has held so far.
func (a *Account) Cover(n int64) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.growTo(max(a.charged, n))
}

func (a *Account) growTo(size int64) error {
	if size > max(freeBytes, a.taken) {
		rule := func(own, total, n int64) bool { return total-a.taken < a.Limit || Soft(a.Limit)(own, total, n) }
		if !a.Pool.Take(a.Holder, size-a.taken, rule) {
			return api.Errorf(api.CodeBusy,
				"the server is short of memory because of other large requests: try again in a few seconds")
		}
		a.taken = size
	}
	a.charged = size
	return nil
}

// Close gives everything back to the pool. The account must not be charged afterwards.
func (a *Account) Close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.taken > 0 {
		a.Pool.Release(a.Holder, a.taken)
	}
}

type accountKey struct{}

// WithAccount returns the context for a request that has the given account.
func WithAccount(ctx context.Context, a *Account) context.Context {
	return context.WithValue(ctx, accountKey{}, a)
}

// Charge adds n bytes to the account of the request that ctx belongs to, or returns CodeBusy. Call it before an input
// is expanded, and before anything is written. The server's own work has no account, and is always allowed.
func Charge(ctx context.Context, n int64) error {
	if a, ok := ctx.Value(accountKey{}).(*Account); ok {
		return a.Charge(n)
	}
	return nil
}
