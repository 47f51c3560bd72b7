package keyring

import (
	"context"
	"fmt"
	"time"

	"cube/agent/server/core/loop"
	"cube/api"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/seal"
)

const (
	gossipKeyLifetime = 30 * 24 * time.Hour
	// gossipKeyStep is the time between the steps of a rotation. Connected members receive each change within seconds.
	// Disconnected members get the latest keys when they reconnect, so there is no need to wait for them.
	gossipKeyStep = time.Minute
	// After a node has been removed, a step only lasts as long as it takes to send each member its new credentials.
	// A member that falls two steps behind misses gossip until it catches up, which doesn't affect its instances.
	// Removing a server doesn't shorten the steps, because the removed server needs the old key to announce that it is
	// leaving.
	urgentStep          = 200 * time.Millisecond
	urgentStepPerMember = 2 * time.Millisecond

	gossipKeyLabel = "gossip key"
)

// gossipKeyRotation replaces the gossip key once a month and whenever a member is revoked. A rotation has three steps:
// distribute the new key, start encrypting with it, and drop the old key.
type gossipKeyRotation struct {
	loop.State
	ClusterKey func() (*seal.Key, error)
}

// Run runs the loop until ctx is canceled or a write fails.
func (g *gossipKeyRotation) Run(ctx context.Context) error { return loop.Run(ctx, g.Now, g.pass) }

func (g *gossipKeyRotation) pass(now time.Time) (loop.Wakeup, error) {
	wake := loop.Wakeup{Changes: [4]<-chan struct{}{g.Watch(fsm.TableTrust)}}
	snapshot := g.Machine.Snapshot()
	trust := *snapshot.Trust()
	keys := &trust.Gossip
	if due := nextRotationStep(snapshot); now.Before(due) {
		wake.At = due
		return wake, nil
	}
	switch {
	case keys.Next != nil:
		keys.Previous = keys.Current
		keys.Current = keys.Next
		keys.Next = nil
	case keys.Previous != nil:
		keys.Previous = nil
		keys.Urgent = false
	default:
		clusterKey, err := g.ClusterKey()
		if err != nil {
			return wake, err
		}
		keys.Next = newGossipKey(clusterKey)
		keys.Urgent = keys.RevokedNodes != snapshot.RevokedNodes()
		keys.Revoked, keys.RevokedNodes = snapshot.RevokedMembers(), snapshot.RevokedNodes()
	}
	keys.Changed = now.UTC()
	trust.Version++
	err := g.Apply(&fsm.SetTrust{Trust: trust})
	if api.CodeOf(err) == api.CodeBusy { // most likely, the root CA was rotated at the same time
		wake.At = now.Add(time.Second)
		return wake, nil
	}
	return wake, err
}

func nextRotationStep(snapshot *fsm.Snapshot) time.Time {
	keys := snapshot.Trust().Gossip
	rotating := keys.Next != nil || keys.Previous != nil
	urgent := keys.Urgent || keys.RevokedNodes != snapshot.RevokedNodes()
	switch {
	case rotating && urgent:
		return keys.Changed.Add(urgentStep + time.Duration(snapshot.ActiveMembers())*urgentStepPerMember)
	case rotating:
		return keys.Changed.Add(gossipKeyStep)
	case keys.Revoked != snapshot.RevokedMembers():
		return keys.Changed
	}
	return keys.Changed.Add(gossipKeyLifetime)
}

// newGossipKey returns a random key, encrypted for use in model.GossipKeys.
func newGossipKey(clusterKey *seal.Key) []byte {
	return clusterKey.Seal(gossipKeyLabel, seal.NewKey().Bytes())
}

// OpenGossipKeys decrypts the keys and returns them, starting with the current key.
func OpenGossipKeys(keys model.GossipKeys, clusterKey *seal.Key) ([][]byte, error) {
	var out [][]byte
	for _, sealed := range [][]byte{keys.Current, keys.Next, keys.Previous} {
		if sealed == nil {
			continue
		}
		key, err := clusterKey.Open(gossipKeyLabel, sealed)
		if err != nil {
			return nil, fmt.Errorf("failed to decrypt the gossip key: %w", err)
		}
		out = append(out, key)
	}
	return out, nil
}
