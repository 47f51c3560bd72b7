package cli

import (
	"context"
	"fmt"

	"cube/api"
)

// Query calls f to perform a read. If the leader is unavailable, it falls back to a stale read and prints a warning.
func Query[T any](ctx context.Context, s *Session, r *ReadFlags,
	f func(context.Context, api.Query) (T, api.ReadMeta, error)) (T, error) {
	v, meta, err := f(ctx, api.Query{Stale: r.Stale})
	if r.Stale {
		return v, err
	}
	if LeaderUnavailable(err) {
		if old, _, staleErr := f(ctx, api.Query{Stale: true}); staleErr == nil {
			why := "the cluster has no leader"
			if api.CodeOf(err) == api.CodeUnavailable {
				why = PrintableLines(err.Error())
			}
			fmt.Fprintf(s.Stderr, "Warning: %s. The data may be out of date\n", why)
			return old, nil
		}
	}
	if err == nil && meta.Stale {
		fmt.Fprintln(s.Stderr, "Warning: the response was not confirmed by the leader. The data may be out of date")
	}
	return v, err
}

// LeaderUnavailable reports whether err means that the leader couldn't be reached, so a stale read may still succeed.
func LeaderUnavailable(err error) bool {
	code := api.CodeOf(err)
	return code == api.CodeNoLeader || code == api.CodeUnavailable
}
