package server

import (
	"context"
	"time"

	"cube/fsm"
	"cube/internal/signal"
)

// raiseRules switches the state to the newest rules version once all servers run this version of Cube. It returns when
// that is done.
func (s *Server) raiseRules(ctx context.Context) error {
	for {
		gossip := s.roster.Changed.Wait()
		if s.machine.Snapshot().Rules() >= fsm.RulesVersion {
			return nil
		}
		if s.oneVersion() {
			_, err := s.proposer.apply(&fsm.RaiseRules{Version: fsm.RulesVersion}, loopOrigin("lead"))
			return err
		}
		if !signal.Wait(ctx, gossip, time.Time{}) {
			return nil
		}
	}
}

// oneVersion reports whether all servers are known to run the same version of Cube as this one.
func (s *Server) oneVersion() bool {
	for _, peer := range s.node.Servers() {
		if id := string(peer.ID); id != s.cfg.ID {
			if seen, ok := s.roster.Server(id); !ok || seen.Version != s.cfg.Version {
				return false
			}
		}
	}
	return true
}
