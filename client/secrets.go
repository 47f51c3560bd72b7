package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"cube/api"
	"cube/internal/signal"
)

// secretQueryTimeout is longer than a server waits for its state to catch up.
const secretQueryTimeout = 10 * time.Second

// cachedSecrets is a server's response, together with the job version for which it was requested.
type cachedSecrets struct {
	*api.SecretAnswer
	version uint64
	// previous is only used for redaction. A program may still print the old value after a rotation.
	previous *api.SecretAnswer
}

// awaitSecrets returns the allocation's decrypted values. It blocks until a server can provide them, so that an outage
// doesn't use up the instance's restart attempts.
func (c *Client) awaitSecrets(ctx context.Context, r *startRequest) (*api.SecretAnswer, error) {
	var previous *api.SecretAnswer
	if cached := r.inputs.secrets.Load(); cached != nil {
		if cached.version == r.main.Version {
			return cached.SecretAnswer, nil
		}
		previous = cached.SecretAnswer
	}
	for failures := 0; ; failures++ {
		answer, err := c.fetchSecrets(ctx, r.main.ID)
		if err == nil {
			r.inputs.secrets.Store(&cachedSecrets{answer, r.main.Version, previous})
			return answer, nil
		}
		switch api.CodeOf(err) {
		case api.CodeNotFound, api.CodeConflict, api.CodeTooLarge:
			return nil, err
		}
		if failures == 0 && ctx.Err() == nil {
			c.logWaitingForSecrets(r.main, err)
			r.progress(api.NewReason(api.ReasonAwaitSecrets))
		}
		if !signal.Pause(ctx, retryDelay(failures)) {
			return nil, ctx.Err()
		}
	}
}

var errNotConnected = errors.New("not connected to a server")

func (c *Client) logWaitingForSecrets(a *allocation, cause error) {
	c.log.Warn("waiting for a server to provide secrets", "instance", api.InstanceName(a.Job, a.Task, a.Slot),
		"reason", cause)
}

func (c *Client) fetchSecrets(ctx context.Context, id api.ID) (*api.SecretAnswer, error) {
	conn, ok := c.Current()
	if !ok {
		return nil, errNotConnected
	}
	c.link.mu.Lock()
	q := &api.SecretQuery{Node: c.id, Allocation: id, Epoch: c.link.cluster.Epoch,
		Index: max(c.link.cluster.Index, c.link.pollIndex)}
	c.link.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, secretQueryTimeout)
	defer cancel()
	return conn.AllocationSecrets(ctx, q)
}

// renderer expands the secrets and runtime variables in a container's environment and templates. It does so in a
// single pass, so a value that looks like a placeholder is left alone. Its errors never contain a value.
type renderer struct {
	variables func(string) (string, bool)
	secrets   map[string][]byte
	size      int
}

func (r *renderer) lookup(name string) (string, bool) {
	ref, ok := api.ParseSecretReference(name)
	if !ok {
		return r.variables(name)
	}
	value, ok := r.secrets[ref.Name]
	if ref.JSON {
		quoted, _ := json.Marshal(string(value)) // cannot fail for a string
		value = quoted[1 : len(quoted)-1]
	}
	return string(value), ok
}

func (r *renderer) render(what, text string, sensitive bool) (string, error) {
	i := interpolator{lookup: r.lookup, size: r.size}
	out := i.text(text)
	r.size = i.size
	switch {
	case len(i.unknown) > 0 && sensitive:
		return "", fmt.Errorf("%s uses a variable that is not defined on this node", what)
	case len(i.unknown) > 0:
		return "", fmt.Errorf("%s uses ${%s}, which is not defined on this node", what, i.unknown[0])
	case i.tooLarge():
		return "", errRenderedTooLarge
	}
	return out, nil
}

// renderEnv renders an environment variable. It rejects binary data, which Docker would alter or quote in an error.
func (r *renderer) renderEnv(key, text string, sensitive bool) (string, error) {
	out, err := r.render("env "+key, text, sensitive)
	if strings.ContainsRune(out, 0) || !utf8.ValidString(out) {
		return "", fmt.Errorf("env %s contains binary data: use a secret block to provide it as a file", key)
	}
	return out, err
}
