package status

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"cube/internal/lib/model"
)

// ServerFacts implements rpc.Peer.
func (s *Service) ServerFacts(ctx context.Context, _ *struct{}) (*model.MachineFacts, error) {
	// I/O on a stalled disk can't be canceled, so use a goroutine that can be abandoned.
	collected := make(chan *model.MachineFacts, 1)
	go func() {
		facts := &model.MachineFacts{Settings: s.sharedSettings()}
		if measure := s.cfg.MeasureHost; measure != nil {
			facts.HostFacts = measure(ctx, model.HostQuery{DataDir: s.cfg.DataDir, Sync: !s.cfg.Dev})
		}
		collected <- facts
	}()
	var facts *model.MachineFacts
	select {
	case facts = <-collected:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	start := time.Now()
	facts.Unreachable = s.unreachableServers(ctx)
	facts.Took += time.Since(start)
	return facts, nil
}

// unreachableServers opens a new connection to every other server, since new firewall rules often don't affect
// established connections.
func (s *Service) unreachableServers(ctx context.Context) []string {
	peers := s.replica.Servers()
	failed := make([]string, len(peers))
	var all sync.WaitGroup
	for i, peer := range peers {
		if id := string(peer.ID); id != s.replica.ID() {
			all.Go(func() {
				if err := s.peers.Reach(ctx, id); err != nil {
					failed[i] = id
				}
			})
		}
	}
	all.Wait()
	return slices.DeleteFunc(failed, func(id string) bool { return id == "" })
}

// sharedSettings returns the settings that change the cluster's behavior when this server is the leader. They are shown
// to operators, so they must not include secrets.
func (s *Service) sharedSettings() map[string]string {
	policy := s.scheduling.Policy()
	settings := map[string]string{
		"scheduler":       policy.Algorithm,
		"preempt":         fmt.Sprint(slices.Sorted(slices.Values(policy.Preempt))),
		"raft_multiplier": strconv.Itoa(max(1, s.cfg.RaftMultiplier)),
	}
	fingerprint := s.urlFingerprinter()
	for _, c := range s.cfg.Configured {
		c.AddSettings(settings, fingerprint)
	}
	return settings
}

// urlFingerprinter returns a function that gives the same short result for a URL on every server. The result depends on
// the cluster key, so it can't be used to check a guess. The function is nil if this server doesn't have the key yet.
func (s *Service) urlFingerprinter() func(url string) string {
	key, err := s.keyring.ClusterKey()
	if err != nil {
		return nil
	}
	return func(url string) string {
		sum := sha256.Sum256(key.SealDeterministic("URL fingerprint", []byte(url)))
		return hex.EncodeToString(sum[:4])
	}
}
