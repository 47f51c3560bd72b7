package server

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"cube/agent/server/members"
	"cube/api"
	"cube/fsm"
)

// maxIncompatible limits incompatibleServers, because anyone who can reach the server can add to it.
const maxIncompatible = 100

// StateVersions returns the value of api.Member.StateVersions for a server of this build.
func StateVersions() string { return fsm.StateVersions() }

// checkCompatible returns an error if another server would not apply the log in the same way as this one. Each
// connection between servers is checked, so such a server gets no entries, snapshots or votes.
func (s *Server) checkCompatible(id, name, versions string, rules uint16) (err error) {
	rules = max(rules, s.requiredRules())
	if !fsm.Compatible(versions, rules) {
		err = api.Errorf(api.CodeIncompatible, "servers %s and %s must agree on version %d of the rules, but %[1]s "+
			"supports %[4]s and %[2]s supports %[5]s. Run the same build of Cube on both", cmp.Or(name, id), s.cfg.Name,
			rules, cmp.Or(versions, "unknown versions"), fsm.StateVersions())
	}
	s.noteCompatibility(id, err)
	return err
}

// compatibleMember is like checkCompatible for a server that is known from gossip.
func (s *Server) compatibleMember(m members.MemberState) bool {
	// Gossip can be out of date, so it must not clear a refusal that was recorded for a connection.
	return fsm.Compatible(m.StateVersions, s.requiredRules()) ||
		s.checkCompatible(m.ID, m.Name, m.StateVersions, 0) == nil
}

// refusedByAny reports whether a new server is incompatible with any running server. It has to ask them, because it
// doesn't know which rules are active, and because the leader never contacts a server that it refuses.
func (s *Server) refusedByAny(ctx context.Context) bool {
	return slices.ContainsFunc(s.roster.Servers(), func(m members.MemberState) bool {
		if m.Status != api.MemberAlive || m.StateVersions == fsm.StateVersions() {
			return false
		}
		return !s.compatibleMember(m) || api.CodeOf(s.greet(ctx, m.ID)) == api.CodeIncompatible
	})
}

// greet checks whether a server accepts a new connection from this one.
func (s *Server) greet(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	link, err := s.dialServer(ctx, id)
	if err != nil {
		return err
	}
	return link.Close()
}

// noteCompatibility records the result of a handshake. Servers keep retrying, so it only logs the first refusal.
func (s *Server) noteCompatibility(id string, err error) {
	switch {
	case err == nil:
		s.incompatible.remove(id)
	case api.CodeOf(err) == api.CodeIncompatible && s.incompatible.add(id, err.Error()):
		s.logger.Error("incompatible server", "error", err)
	}
}

// incompatibleServers records why this server cannot work with other servers. It is safe for concurrent use.
type incompatibleServers struct {
	mu      sync.Mutex
	reasons map[string]string // by server ID
}

func (i *incompatibleServers) add(id, reason string) (added bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	_, known := i.reasons[id]
	if i.reasons == nil || len(i.reasons) >= maxIncompatible {
		i.reasons = map[string]string{}
	}
	i.reasons[id] = reason
	return !known
}

func (i *incompatibleServers) remove(id string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	delete(i.reasons, id)
}

func (i *incompatibleServers) reason(id string) string {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.reasons[id]
}
