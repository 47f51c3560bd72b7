package server

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"cube/api"
	"cube/fsm"
	"cube/internal/signal"
)

// raiseRetry is how long to wait before retrying a rules upgrade if a server didn't confirm that it supports the new
// version.
const raiseRetry = 5 * time.Second

// rulesUpgrade tracks an upgrade to a newer rules version. The upgrade may not have been applied yet.
type rulesUpgrade struct {
	confirming sync.Mutex
	to         atomic.Uint32
}

// requiredRules returns the rules version that other servers must support in order to connect to this server.
func (s *Server) requiredRules() uint16 {
	return max(s.machine.Rules(), uint16(s.upgrade.to.Load()), 1)
}

// raiseRules upgrades the cluster's rules version whenever all servers support a newer one. It returns once the cluster
// has reached the latest version that this build supports.
func (s *Server) raiseRules(ctx context.Context) error {
	for {
		gossip := s.roster.Changed.Wait()
		if err := s.tryRaiseRules(ctx); err != nil || s.machine.Rules() == fsm.RulesVersion {
			return err
		}
		if !signal.Wait(ctx, gossip, time.Now().Add(raiseRetry)) {
			return nil
		}
	}
}

func (s *Server) tryRaiseRules(ctx context.Context) error {
	rules := s.commonRules()
	if rules <= s.machine.Rules() {
		return nil
	}
	if err := s.requireRules(ctx, rules); err != nil {
		s.logger.Warn("cannot switch to new rules yet, retrying", "error", err)
		return nil
	}
	if _, err := s.proposer.apply(&fsm.RaiseRules{Version: rules}, loopOrigin("lead")); err != nil {
		return err
	}
	if rules > 1 {
		s.logger.Info("switched to new rules, which all servers support", "state_version", fsm.StateVersion(rules))
	}
	return nil
}

// commonRules returns the highest rules version that every server advertises through gossip. Non-voters are included
// because they also apply the log.
func (s *Server) commonRules() uint16 {
	rules := fsm.RulesVersion
	lacks := func(peer raft.Server) bool {
		m, _ := s.roster.Server(string(peer.ID))
		return string(peer.ID) != s.cfg.ID && (m.Status != api.MemberAlive || !fsm.Compatible(m.StateVersions, rules))
	}
	for rules > 1 && slices.ContainsFunc(s.node.Servers(), lacks) {
		rules--
	}
	return rules
}

// requireRules ensures that this server only sends further log entries to servers that support the given rules version.
// It can't rely on gossip, which may not reflect a recent downgrade. Instead, it starts requiring the version on new
// connections and then dials every server. If any dial fails, it restores the previous requirement.
func (s *Server) requireRules(ctx context.Context, rules uint16) error {
	if rules <= max(s.machine.Rules(), 1) {
		return nil
	}
	s.upgrade.confirming.Lock()
	defer s.upgrade.confirming.Unlock()
	before := s.upgrade.to.Load()
	s.upgrade.to.Store(max(before, uint32(rules)))
	for _, peer := range s.node.Servers() {
		if string(peer.ID) == s.cfg.ID {
			continue
		}
		if _, err := s.greet(ctx, string(peer.ID), string(peer.Address)); err != nil {
			s.upgrade.to.Store(before)
			return err
		}
	}
	return nil
}
