package peers

import (
	"context"
	"time"

	"cube/internal/lib/identity"
	"cube/internal/lib/signal"
)

// headStart is how long the known address of a server is tried alone.
const headStart = 200 * time.Millisecond

// locate connects to a server at the given address, or else at the one that gossip reports. Only a leader can correct
// the addresses in the Raft configuration, so servers that have moved must find each other without it. Any node can
// forge gossip, so the server must confirm that address. If both fail, the given address's error is returned.
func (s *Service) locate(ctx context.Context, id, address string) (*identity.Conn, error) {
	m, _ := s.roster.Server(id)
	if m.RPCAddr == "" || m.RPCAddr == address {
		return s.connect(ctx, id, address)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	failed, moved := make(chan struct{}), make(chan *identity.Conn, 1)
	go func() {
		defer close(moved)
		if !signal.Wait(ctx, failed, time.Now().Add(headStart)) {
			return
		}
		// TLS succeeds through a relay too, which could then stall the traffic.
		if _, err := s.Greet(ctx, id, m.RPCAddr); err != nil {
			return
		}
		if conn, err := s.connect(ctx, id, m.RPCAddr); err == nil {
			moved <- conn
			cancel()
		}
	}()
	conn, err := s.connect(ctx, id, address)
	if err != nil {
		close(failed)
		if other := <-moved; other != nil {
			return other, nil
		}
		return nil, err
	}
	cancel()
	if other := <-moved; other != nil {
		other.Close()
	}
	return conn, nil
}
