package membership

import (
	"bytes"
	"testing"
	"time"

	"cube/agent/server/core/keyring"
	"cube/internal/model"
)

func TestRotationNeedsOneCertificate(t *testing.T) {
	keys := func(root, gossip string) *keyring.Keys {
		return &keyring.Keys{Trust: &model.Trust{Root: []byte(root)}, Gossip: bytes.Fields([]byte(gossip))}
	}
	now := time.Now()
	for _, c := range []struct {
		name     string
		from, to *keyring.Keys
		left     time.Duration
		want     bool
	}{
		{"key added", keys("r", "a"), keys("r", "a b"), time.Hour, false},
		{"key in use", keys("r", "a b"), keys("r", "b a"), time.Hour, false},
		{"key dropped", keys("r", "b a"), keys("r", "b"), time.Hour, true},
		{"key dropped and the next added", keys("r", "b a"), keys("r", "b c"), time.Hour, true},
		{"new root", keys("r", "a b"), keys("s", "a b"), time.Hour, true},
		{"old certificate", keys("r", "a"), keys("r", "a b"), -time.Hour, true},
		{"unknown keys", nil, keys("r", "a b"), time.Hour, true},
	} {
		r := renewal{at: now.Add(c.left), keys: c.from}
		if got := r.needsCertificate(c.to, now); got != c.want {
			t.Errorf("%s: got %t, want %t", c.name, got, c.want)
		}
	}
}
