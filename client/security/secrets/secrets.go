package secrets

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"cube/api"
	"cube/api/reason"
	"cube/client/core/instance"
	"cube/client/core/launch"
	"cube/client/driver"
	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

// source fetches and renders the inputs of one allocation. It is safe for concurrent use.
type source struct {
	cfg *Config
	// turn lets only one allocation on the node keep rendered templates in memory at a time, because they can take
	// launch.MaxRendered bytes. Don't wait for a server or a driver while holding it.
	turn *semaphore.Weighted
	// Secrets are cached so that the instance can restart while the servers are unreachable. They are only kept in
	// memory.
	secrets atomic.Pointer[cachedSecrets]
}

// cachedSecrets is a server's response, together with the job version and token for which it was requested.
type cachedSecrets struct {
	*rpc.SecretAnswer
	version, tokenIndex uint64
	// previous is only used for redaction. A program may still print the old value after a rotation.
	previous *rpc.SecretAnswer
}

// awaitSecrets returns the allocation's decrypted values. It blocks until a server can provide them, so that an outage
// doesn't use up the instance's restart attempts.
func (s *source) awaitSecrets(ctx context.Context, r *launch.Request) (*rpc.SecretAnswer, error) {
	var previous *rpc.SecretAnswer
	if cached := s.secrets.Load(); cached != nil {
		if cached.version == r.Main.Version && cached.tokenIndex == r.Main.TokenIndex {
			return cached.SecretAnswer, nil
		}
		previous = cached.SecretAnswer
	}
	for failures := 0; ; failures++ {
		answer, err := s.cfg.Fetch(ctx, r.Main.ID)
		if err == nil {
			s.secrets.Store(&cachedSecrets{answer, r.Main.Version, r.Main.TokenIndex, previous})
			return answer, nil
		}
		switch api.CodeOf(err) {
		case api.CodeNotFound, api.CodeConflict, api.CodeTooLarge:
			return nil, err
		}
		if failures == 0 && ctx.Err() == nil {
			s.logWaitingForSecrets(r.Main, err)
			r.Progress(string(reason.AwaitSecrets.New()))
		}
		if !signal.Pause(ctx, s.cfg.RetryDelay(failures)) {
			return nil, ctx.Err()
		}
	}
}

func (s *source) logWaitingForSecrets(a *instance.State, cause error) {
	s.cfg.Log.Warn("waiting for a server to provide secrets", "instance", api.InstanceName(a.Job, a.Task, a.Slot),
		"reason", cause)
}

const (
	// Values shorter than minRedacted are not masked, because they can appear by chance. Masking such a value in a
	// well-known message would reveal the value.
	minRedacted = 6
	// minRedactedPrefix is the shortest prefix of a value that is recognized in truncated output.
	minRedactedPrefix = 16
)

// values returns the secrets and sensitive values.
func (c *cachedSecrets) values() (values []string) {
	for _, answer := range []*rpc.SecretAnswer{c.SecretAnswer, c.previous} {
		if answer == nil {
			continue
		}
		if answer.API != nil {
			values = append(values, answer.API.Token)
		}
		for _, value := range answer.Values {
			values = append(values, string(value))
		}
		for _, in := range answer.Inputs {
			values = slices.AppendSeq(values, maps.Values(in.SensitiveValues))
			for _, key := range in.Sensitive {
				values = append(values, in.Env[key])
			}
		}
	}
	return values
}

// redact masks secret values in text. Because output may be truncated, it also masks individual lines of a value, as
// well as a partial value at the end of the text.
func (c *cachedSecrets) redact(text string) string {
	var found []string
	for _, value := range c.values() {
		for _, part := range append(strings.Split(value, "\n"), value) {
			part = strings.TrimSpace(part)
			if len(part) >= minRedacted && strings.Contains(text, part) {
				found = append(found, part)
			}
			if len(part) <= minRedactedPrefix {
				continue
			}
			if i := strings.Index(text, part[:minRedactedPrefix]); i >= 0 && strings.HasPrefix(part, text[i:]) {
				found = append(found, text[i:])
			}
		}
	}
	// One value can contain another, so start with the longest.
	slices.SortFunc(found, func(a, b string) int { return len(b) - len(a) })
	var pairs []string
	for _, part := range found {
		pairs = append(pairs, part, api.RedactedValue)
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// redactOutput removes the allocation's secrets from a check's output, which ends up in the cluster state.
func (s *source) redactOutput(text string) string {
	if s.secrets.Load() == nil { // The secrets are unknown after an agent restart.
		return "output hidden until the node has fetched the instance's secrets"
	}
	return s.secrets.Load().redact(text)
}

// RedactError removes the allocation's secrets from a driver's error, which ends up in the cluster state.
func (s *source) RedactError(err error) error {
	if s.secrets.Load() == nil {
		return err
	}
	text := s.secrets.Load().redact(err.Error())
	if text == err.Error() {
		return err
	}
	var redacted driver.StartError
	if original, ok := errors.AsType[*driver.StartError](err); ok {
		redacted = *original
	}
	redacted.Err = errors.New(text)
	return &redacted
}
