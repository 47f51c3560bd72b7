package transcript

import (
	"context"

	"cube/api"
	"cube/internal/lib/share"
)

// maxBuffered limits the memory in which one namespace's log requests collect their last lines. A request holds its
// lines until the user has read them.
const maxBuffered = 128 << 20

// budget tracks one response's part of the memory. The zero value has no limit.
type budget struct {
	pool      *share.ByRoot
	namespace api.Root
	taken     int64
}

type budgetKey struct{}

// WithBudget returns a context for a driver's Logs method that charges buffered lines to the namespace.
func WithBudget(ctx context.Context, pool *share.ByRoot, namespace api.Root) context.Context {
	return context.WithValue(ctx, budgetKey{}, budget{pool: pool, namespace: namespace})
}

// UseBudget applies the budget in ctx, if any. The caller must call release when the response has ended.
func (a *Response) UseBudget(ctx context.Context) (release func()) {
	a.budget, _ = ctx.Value(budgetKey{}).(budget)
	return a.budget.release
}

func (b *budget) growTo(bytes int64) error {
	if b.pool == nil || bytes <= b.taken {
		return nil
	}
	if !b.pool.Take(b.namespace, bytes-b.taken, share.Each(maxBuffered)) {
		return api.Errorf(api.CodeBusy,
			"the node holds too many unread log lines for namespace %s: ask for fewer lines", b.namespace)
	}
	b.taken = bytes
	return nil
}

func (b *budget) release() {
	if b.taken > 0 {
		b.pool.Release(b.namespace, b.taken)
		b.taken = 0
	}
}
