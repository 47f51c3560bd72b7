package peers

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"cube/agent/server/core/members"
	"cube/api"
	"cube/fsm"
)

// maxIncompatible caps the number of entries in incompatibleServers. Without a cap, anyone who can connect to this
// server could make the map grow indefinitely.
const maxIncompatible = 100

// CheckCompatible returns an error if the given server would apply log entries differently than this server does. The
// check runs on every connection between servers, so an incompatible server never receives entries, snapshots or votes.
func (s *Service) CheckCompatible(id, name, versions string, fsmVersion uint16) (err error) {
	fsmVersion = max(fsmVersion, s.RequiredFSMVersion())
	if !fsm.Compatible(versions, fsmVersion) {
		err = api.Errorf(api.CodeIncompatible, "servers %s and %s must agree on FSM version %d, but %[1]s supports %[4]s and %[2]s supports %[5]s. Run the same build of Cube on both", cmp.Or(name, id),
			s.replica.Name(),
			fsmVersion, cmp.Or(versions, "unknown versions"), fsm.StateVersions())
	}
	s.noteCompatibility(id, err)
	return err
}

// CompatibleMember reports whether a server is compatible according to its gossip metadata. See CheckCompatible.
func (s *Service) CompatibleMember(m members.MemberState) bool {
	// Only call CheckCompatible if the member looks incompatible. A successful check would clear any error recorded
	// during a handshake, and we don't want stale gossip data to hide such an error.
	return fsm.Compatible(m.StateVersions, s.RequiredFSMVersion()) ||
		s.CheckCompatible(m.ID, m.Name, m.StateVersions, 0) == nil
}

// refusedByAny reports whether this server is incompatible with any live server. A new server doesn't know which FSM
// version is active, and the leader never contacts incompatible servers. The only way to find out is therefore to
// connect to the other servers.
func (s *Service) refusedByAny(ctx context.Context) bool {
	return slices.ContainsFunc(s.roster.Servers(), func(m members.MemberState) bool {
		if m.Status != api.MemberAlive || m.StateVersions == fsm.StateVersions() {
			return false
		}
		if !s.CompatibleMember(m) {
			return true
		}
		_, err := s.Greet(ctx, m.ID, m.RPCAddr)
		return api.CodeOf(err) == api.CodeIncompatible
	})
}

// noteCompatibility records the result of a handshake. Rejected servers keep retrying, so only the first rejection is
// logged.
func (s *Service) noteCompatibility(id string, err error) {
	switch {
	case err == nil:
		s.incompatible.remove(id)
	case api.CodeOf(err) == api.CodeIncompatible && s.incompatible.add(id, err.Error()):
		s.logger.Error("incompatible server", "error", err)
	}
}

// incompatibleServers tracks which servers are incompatible with this one and why. It is safe for concurrent use.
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

// WhyIncompatible returns why the server with the given ID was last refused, or "" if it wasn't.
func (s *Service) WhyIncompatible(id string) string { return s.incompatible.reason(id) }
