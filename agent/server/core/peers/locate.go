package peers

import (
	"context"
	"slices"
	"sync"
	"time"

	"cube/internal/lib/signal"
	"cube/internal/protocol/identity"
)

// headStart is how long the known address of a server is tried alone.
const headStart = 200 * time.Millisecond

// locate connects to a server at the given address, or else at those that gossip reports. Only a leader can correct
// the addresses in the Raft configuration, so servers that have moved must find each other without it. Any node can
// forge gossip, so the server must confirm that address. If all fail, the given address's error is returned.
func (s *Service) locate(ctx context.Context, id, known string) (*identity.Conn, error) {
	m, _ := s.roster.Server(id)
	others := slices.DeleteFunc(m.RPCAddrs(), func(a string) bool { return a == "" || a == known })
	if len(others) == 0 {
		return s.connect(ctx, id, known)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	failed, moved := make(chan struct{}), make(chan *identity.Conn, len(others))
	var attempts sync.WaitGroup
	for _, other := range others {
		attempts.Go(func() {
			if !signal.Wait(ctx, failed, time.Now().Add(headStart)) {
				return
			}
			// A TLS handshake is not enough. It also succeeds through a relay, which could then stall the traffic.
			if _, err := s.Greet(ctx, id, other); err != nil {
				return
			}
			if conn, err := s.connect(ctx, id, other); err == nil {
				moved <- conn
				cancel()
			}
		})
	}
	conn, err := s.connect(ctx, id, known)
	if err == nil {
		cancel()
	}
	close(failed)
	attempts.Wait()
	close(moved)
	for other := range moved {
		if err == nil {
			other.Close()
		} else {
			conn, err = other, nil
		}
	}
	return conn, err
}

// Reach checks that a new connection to a compatible server can be opened, at any of its addresses.
func (s *Service) Reach(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	link, err := s.dialServer(ctx, id)
	if err == nil {
		link.Close()
	}
	return err
}
