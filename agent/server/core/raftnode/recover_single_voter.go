package raftnode

import (
	"errors"
	"fmt"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"cube/api"
	"cube/fsm"
)

// Recover makes the server stored in dir the cluster's only voter, preserving its entire log, and returns that server.
// Use it when a majority of servers have been permanently lost. The server must not be running. Any entries that were
// not replicated to it are lost.
func Recover(dir string, logger hclog.Logger) (api.RaftPeer, error) {
	s, err := openStore(dir, "", false, quiet(logger))
	if err != nil {
		return api.RaftPeer{}, err
	}
	peer, err := s.recover(logger)
	return peer, errors.Join(err, s.close())
}

func (s *store) recover(logger hclog.Logger) (api.RaftPeer, error) {
	if !s.hadState {
		return api.RaftPeer{}, api.Errorf(api.CodeConflict,
			"%s contains no Raft state: start the server with -join instead", s.dir)
	}
	_, transport := raft.NewInmemTransport("")
	config := func() *raft.Config {
		return raftConfig(Config{ID: s.marker.ServerID, Timing: ClusterTiming(1), Logger: logger}, nil)
	}
	discard := func(error) {} // The callback can ignore adapter errors because the calls below also return them.
	old, err := raft.GetConfiguration(config(), newAdapter(fsm.New(), discard, nil), s.bolt, s.bolt, s.snaps, transport)
	if err != nil {
		return api.RaftPeer{}, fmt.Errorf("failed to read Raft configuration from %s: %w", s.dir, err)
	}
	for _, server := range old.Servers {
		if string(server.ID) != s.marker.ServerID {
			continue
		}
		server.Suffrage = raft.Voter
		alone := raft.Configuration{Servers: []raft.Server{server}}
		s.marker.Recovered = true
		if err := s.marker.write(s.dir); err != nil {
			return api.RaftPeer{}, err
		}
		err := raft.RecoverCluster(config(), newAdapter(fsm.New(), discard, nil), s.bolt, s.bolt, s.snaps, transport,
			alone)
		if err != nil {
			return api.RaftPeer{}, fmt.Errorf("failed to recover %s: %w", s.dir, err)
		}
		return api.RaftPeer{ID: string(server.ID), Address: string(server.Address), Voter: true}, nil
	}
	return api.RaftPeer{}, api.Errorf(api.CodeConflict,
		"server %s was removed from the cluster: run the recovery on another server", s.marker.ServerID)
}

// OtherServers returns the number of servers that share a Raft configuration with the stopped server in dir. It is 0 if
// the server has never been in a cluster. member is false if it knows that it has been removed.
func OtherServers(dir string) (others int, member bool, err error) {
	logger := hclog.NewNullLogger()
	s, err := openStore(dir, "", false, logger)
	if err != nil {
		return 0, false, err
	}
	_, transport := raft.NewInmemTransport("")
	config := raftConfig(Config{ID: s.marker.ServerID, Timing: ClusterTiming(1), Logger: logger}, nil)
	latest, err := raft.GetConfiguration(config, newAdapter(fsm.New(), func(error) {}, nil), s.bolt, s.bolt, s.snaps,
		transport)
	for _, server := range latest.Servers {
		if string(server.ID) == s.marker.ServerID {
			member = true
		} else {
			others++
		}
	}
	return others, member, errors.Join(err, s.close())
}

// Recovered reports whether a call to Recover made this server the only voter and a new epoch has yet to be started.
// The lost servers may have issued IDs that this server never saw, and the new epoch keeps those IDs from being reused.
// Call ClearRecovered after starting the epoch.
func (n *Node) Recovered() bool { return n.recovered.Load() }

// ClearRecovered records that a new epoch has started. If the server crashes before this is persisted, it starts
// another epoch, which is harmless.
func (n *Node) ClearRecovered() { n.recovered.Store(false) }
