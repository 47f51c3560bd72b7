package certificates

import (
	"context"
	"testing"

	"cube/fsm"
	"cube/internal/protocol/seal"
)

func TestOnlyChangedAccessIsTried(t *testing.T) {
	const url = "https://ca.test/dir"
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // Every request fails.
	for name, c := range map[string]struct {
		old, next Authority
		tried     bool
	}{
		"default":         {next: Authority{Email: "ops@shop.test"}},
		"back to default": {old: Authority{Directory: url}},
		"unchanged":       {old: Authority{Directory: url}, next: Authority{Directory: url, SkipHostCheck: true}},
		"disabled":        {next: Authority{Directory: url, Disabled: true}},
		"dev":             {next: Authority{Directory: url, Dev: true}},
		"new":             {next: Authority{Directory: url}, tried: true},
		"enabled":         {Authority{Directory: url, Disabled: true}, Authority{Directory: url}, true},
	} {
		if err := c.next.Try(ctx, &c.old, fsm.New().Snapshot(), seal.NewKey()); (err != nil) != c.tried {
			t.Errorf("%s: got %v, want a request: %v", name, err, c.tried)
		}
	}
}
