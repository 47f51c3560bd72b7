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

// raiseRetry is the pause after a server has failed to confirm that it supports new rules.
const raiseRetry = 5 * time.Second

// rulesUpgrade is a switch to newer rules that may not have been applied yet.
type rulesUpgrade struct {
	confirming sync.Mutex
	to         atomic.Uint32
}

// requiredRules returns the version of the rules that other servers must support to connect to this one.
func (s *Server) requiredRules() uint16 {
	return max(s.machine.Rules(), uint16(s.upgrade.to.Load()), 1)
}

// raiseRules switches to newer rules whenever all servers support them. It returns once the newest ones are active.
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

// commonRules returns the newest version of the rules that all servers support according to gossip. Non-voters count,
// too, because they apply the same log.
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

// requireRules makes sure that no server that lacks a version of the rules receives any more entries from this one.
// Gossip is not enough, because a server may just have been downgraded. So requireRules first makes the version a
// condition for new connections, and then connects to every server. If that fails, it drops the condition.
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
		if err := s.greet(ctx, string(peer.ID)); err != nil {
			s.upgrade.to.Store(before)
			return err
		}
	}
	return nil
}
