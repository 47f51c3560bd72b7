package membership

import (
	"context"
	"errors"
	"strings"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
	"cube/internal/protocol/address"
)

// ErrRebuild ends a server that is to go on alone. Its agent must make it the only voter, and start it again.
var ErrRebuild = errors.New("the other servers are lost")

// ContinueAlone implements api.Servers.
func (s *Service) ContinueAlone(ctx context.Context, w api.WriteMeta) error {
	if leader, _, known := s.replica.LeaderInfo(); known {
		return api.Errorf(api.CodeConflict, "the cluster has a leader, %s, so it needs no rebuilding", leader.Name)
	}
	var flags []string
	for _, id := range s.replica.OtherVoters() {
		name := s.nameOrAddress(id)
		if m, known := s.roster.Server(id); (known && m.Status == api.MemberAlive) || s.peers.Reach(ctx, id) == nil {
			return api.Errorf(api.CodeConflict, "server %s is running. Only the last server can go on alone", name)
		}
		if !w.Consent.SaysOff(id, name) {
			flags = append(flags, "-machine-is-off "+name)
		}
	}
	if len(flags) > 0 {
		return api.Errorf(api.CodeInvalid, "the servers have lost their majority. To go on with this one alone, switch the others off for good, and add %s", strings.Join(flags, " "))
	}
	s.logger.Warn("going on without the other servers", "user", w.Who) // The audit log needs a leader.
	s.rebuilding.Notify()
	return nil
}

// nameOrAddress names a server. One that has started without a leader may only know the others' addresses.
func (s *Service) nameOrAddress(id string) string {
	name := s.replica.ServerName(id)
	for _, server := range s.replica.Servers() {
		if name == id && string(server.ID) == id {
			return address.Of(string(server.Address)).String()
		}
	}
	return name
}

// AwaitRebuild returns ErrRebuild after ContinueAlone, or nil when ctx is done.
func (s *Service) AwaitRebuild(ctx context.Context) error {
	if !signal.Wait(ctx, s.rebuilding.Wait(), time.Time{}) || !signal.Pause(ctx, time.Second/2) { // for the response
		return nil
	}
	return ErrRebuild
}
